# Messages that servers and clients share, in one folder for each API. The module consists of generated code only.
witan_proto(
  MODULE foundation/proto
  ROOT etcd # the imports are plain file names
  PROTOS access.proto archive.proto auth.proto election.proto health.proto kv.proto lock.proto quota.proto rpc.proto)

witan_module(NAME foundation/proto)
