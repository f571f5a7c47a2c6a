#include "lib/cluster/client/rpc_accounting.h"

namespace discovery::client {

rpc::Client::Options RpcAccounting::attach(rpc::Client::Options options) {
  options.admit = [this] { return admit(); };
  options.on_failure = [this] { registry_.add(failed_); };
  return options;
}

Status RpcAccounting::admit() {
  registry_.add(calls_);
  if (limiter_.allow(registry_.clock().monotonic())) return {};
  registry_.add(exceeded_);
  return {Code::kResourceExhausted, "RPC rate limit exceeded"};
}

}  // namespace discovery::client
