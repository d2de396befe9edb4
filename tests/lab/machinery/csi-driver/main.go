// csi-driver replaces ceph-csi, which cannot be built from Go modules, in the lab. Behind the real Kubernetes sidecars, the real
// csi-addons sidecar and a real kubelet it makes, mounts, expands, snapshots and mirrors images of a real Ceph, by running its programs.
//
// It follows ceph-csi 3.12 in its codes, texts and time limits, and in what its calls leave behind, the journal in RADOS included.
// tests/lab/tests/real_csi compares the replication objects with recorded ones; the rest follows ceph-csi's source. It differs in that
// a UUID follows from the volume's name, and rbd-fuse with a loop device replaces `rbd map`. It has no groups, fences, encryption,
// RADOS namespaces, block volumes or file systems but ext4, and no OMAP generator, which Rook leaves off by default, too.
//
// Start reading at volume.go, node.go or replication.go.
package main

import (
	"context"
	"flag"
	"log"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/csi-addons/spec/lib/go/identity"
	"github.com/csi-addons/spec/lib/go/replication"
	"google.golang.org/grpc"
)

func main() {
	name := flag.String("drivername", "rook-ceph.rbd.csi.ceph.com", "the driver's name")
	csiSocket := flag.String("endpoint", "", "unix socket for the external-provisioner")
	addonsSocket := flag.String("csi-addons-endpoint", "", "unix socket for the csi-addons sidecar")
	config := flag.String("config", "", "directory with config.json and cluster-mapping.json in ceph-csi's form; read at every call")
	kubelet := flag.String("kubelet", "", "the kubelet's directory; without it there is no node service")
	nodeID := flag.String("nodeid", "", "the node's name")
	site := flag.String("site", "", "directory with run/ and log/, for the pid files and the log of rbd-fuse")
	flag.Parse()

	clusters := clusters{directory: *config}
	busy := &locks{}
	forProvisioner := grpc.NewServer(grpc.UnaryInterceptor(logged))
	csi.RegisterIdentityServer(forProvisioner, csiIdentity{name: *name})
	csi.RegisterControllerServer(forProvisioner, &volumes{clusters: clusters, busy: busy})
	forAddons := grpc.NewServer(grpc.UnaryInterceptor(logged))
	identity.RegisterIdentityServer(forAddons, addonsIdentity{name: *name})
	replication.RegisterControllerServer(forAddons, &replicator{clusters: clusters, busy: busy})

	serve(forProvisioner, *csiSocket)
	serve(forAddons, *addonsSocket)
	if *kubelet != "" {
		plugin := filepath.Join(*kubelet, "plugins", *name)
		socket := filepath.Join(plugin, "csi.sock")
		forKubelet := grpc.NewServer(grpc.UnaryInterceptor(logged))
		csi.RegisterNodeServer(forKubelet, &node{name: *nodeID, clusters: clusters, mapper: mapper{mounts: filepath.Join(plugin, "map"), site: *site}})
		serve(forKubelet, socket)
		serve(registration(*name, socket), filepath.Join(*kubelet, "plugins_registry", *name+"-reg.sock"))
	}
	select {}
}

// serve returns once the socket listens, and ends the program if it fails.
func serve(server *grpc.Server, socket string) {
	if err := os.MkdirAll(filepath.Dir(socket), 0o750); err != nil {
		log.Fatal(err)
	}
	if err := os.Remove(socket); err != nil && !os.IsNotExist(err) {
		log.Fatal(err)
	}
	listener, err := net.Listen("unix", socket)
	if err != nil {
		log.Fatal(err)
	}
	go func() { log.Fatal(server.Serve(listener)) }()
}

// logged writes down every call that changes something or fails, without its secrets.
func logged(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	answer, err := handle(ctx, request)
	call := info.FullMethod[strings.LastIndex(info.FullMethod, "/")+1:]
	if replicated, ok := request.(asked); ok {
		call += " " + volumeOf(replicated)
	} else if request, ok := request.(interface{ GetVolumeId() string }); ok {
		call += " " + request.GetVolumeId()
	}
	if force, ok := request.(interface{ GetForce() bool }); ok && force.GetForce() {
		call += " by force"
	}
	if err != nil {
		log.Printf("%s: %v", call, err)
	} else if !strings.HasPrefix(call, "Probe") && !strings.Contains(call, "Get") {
		log.Printf("%s: done", call)
	}
	return answer, err
}
