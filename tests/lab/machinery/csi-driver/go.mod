// The lab's CSI driver: README in main.go. A module of its own, so that nothing else of the project needs Go.
module understudy.invalid/csi-driver

go 1.23.0

require (
	github.com/container-storage-interface/spec v1.11.0
	github.com/csi-addons/spec v0.2.1-0.20241104111131-27825f744db5
	google.golang.org/grpc v1.70.0
	google.golang.org/protobuf v1.36.5
)

require (
	golang.org/x/net v0.32.0 // indirect
	golang.org/x/sys v0.28.0 // indirect
	golang.org/x/text v0.21.0 // indirect
	google.golang.org/genproto/googleapis/rpc v0.0.0-20241202173237-19429a94021a // indirect
)
