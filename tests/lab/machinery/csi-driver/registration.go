package main

import (
	"context"
	"log"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"
)

// registration does the work of the node-driver-registrar: the kubelet calls every socket that appears in its plugins_registry.
// The two messages (k8s.io/kubelet, pluginregistration/v1) are written by field number, which saves depending on Kubernetes.
func registration(name, endpoint string) *grpc.Server {
	var fields []byte
	for index, value := range []string{"CSIPlugin", name, endpoint, "1.0.0"} {
		fields = protowire.AppendString(protowire.AppendTag(fields, protowire.Number(index+1), protowire.BytesType), value)
	}
	info := &emptypb.Empty{}
	info.ProtoReflect().SetUnknown(fields)
	server := grpc.NewServer()
	server.RegisterService(&grpc.ServiceDesc{ServiceName: "pluginregistration.Registration", Methods: []grpc.MethodDesc{
		{MethodName: "GetInfo", Handler: func(any, context.Context, func(any) error, grpc.UnaryServerInterceptor) (any, error) {
			return info, nil
		}},
		{MethodName: "NotifyRegistrationStatus", Handler: func(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			result := &emptypb.Empty{}
			if err := decode(result); err != nil {
				return nil, err
			}
			// Field 1 is true, or field 2 has the reason. A restart registers again, as the registrar's does.
			if fields := result.ProtoReflect().GetUnknown(); string(fields) != "\x08\x01" {
				log.Fatalf("the kubelet refused the registration: %q", fields)
			}
			log.Print("registered with the kubelet")
			return &emptypb.Empty{}, nil
		}},
	}}, nil)
	return server
}
