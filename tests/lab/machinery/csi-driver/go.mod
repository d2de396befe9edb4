// The lab's CSI driver: README in main.go. A module of its own, so that nothing else of the project needs Go.
module understudy.invalid/csi-driver

go 1.27

require (
	github.com/container-storage-interface/spec v1.14.0
	github.com/csi-addons/spec v0.2.1-0.20241104111131-27825f744db5
	google.golang.org/grpc v1.86.0
	google.golang.org/protobuf v1.36.12
)

require (
	golang.org/x/net v0.65.0 // indirect
	golang.org/x/sys v0.51.0 // indirect
	golang.org/x/text v0.45.0 // indirect
	google.golang.org/genproto/googleapis/rpc v0.0.0-20261221170044-6871568f69e5 // indirect
)
