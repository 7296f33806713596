/** The calls of etcd's documented gRPC API that are measured: KV.Put, Txn and Range. */
import { type CallOptions, type Channel, createClient } from "nice-grpc";
import protobuf from "protobufjs";

const CONTRACT = `
syntax = "proto3";
package etcdserverpb;
message PutRequest { bytes key = 1; bytes value = 2; }
message PutResponse {}
message RequestOp { PutRequest put = 2; }
message TxnRequest { repeated RequestOp success = 2; }
message TxnResponse {}
message RangeRequest { bytes key = 1; }
message KeyValue { bytes key = 1; bytes value = 5; }
message RangeResponse { repeated KeyValue kvs = 2; }
`;

const { root } = protobuf.parse(CONTRACT);

interface PutRequest {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export interface EtcdKv {
  put(request: PutRequest, options?: CallOptions): Promise<object>;
  txn(request: { success: readonly { put: PutRequest }[] }): Promise<object>;
  /** Linearizable, as is etcd's default. */
  range(request: { key: Uint8Array }, options?: CallOptions): Promise<object>;
}

/** A unary method in the shape that grpc-js generates. */
function method(name: string) {
  const request = root.lookupType(`etcdserverpb.${name}Request`);
  const response = root.lookupType(`etcdserverpb.${name}Response`);
  return {
    path: `/etcdserverpb.KV/${name}`,
    requestStream: false,
    responseStream: false,
    requestSerialize: (value: object) => Buffer.from(request.encode(value).finish()),
    requestDeserialize: (bytes: Buffer): object => request.decode(bytes),
    responseSerialize: (value: object) => Buffer.from(response.encode(value).finish()),
    responseDeserialize: (bytes: Buffer): object => response.decode(bytes),
  } as const;
}

const SERVICE = { put: method("Put"), txn: method("Txn"), range: method("Range") };

export function etcdKv(channel: Channel): EtcdKv {
  return createClient(SERVICE, channel);
}
