// The webhook server of external-dns with its in-memory provider: webhook-server ADDRESS ZONE.
// external-dns itself serves only on port 8888, and needs a cluster. tests/lab/parts.sh builds this inside its module.
package main

import (
	"os"
	"time"

	"sigs.k8s.io/external-dns/provider/inmemory"
	"sigs.k8s.io/external-dns/provider/webhook/api"
)

func main() {
	provider := inmemory.NewInMemoryProvider(inmemory.InMemoryInitZones(os.Args[2:]), inmemory.InMemoryWithLogging())
	api.StartHTTPApi(provider, nil, time.Minute, time.Minute, os.Args[1])
}
