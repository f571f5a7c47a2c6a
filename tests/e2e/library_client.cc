// Makes the calls of tests/linearizability's LibraryClient in remote mode, one per line of standard input.
//
//     library_client URL
//
//     get KEY              prints "ok INDEX VALUE", or "failed"
//     put KEY VALUE        prints "ok", "unknown", or "failed" if the write cannot take effect
//     cas KEY VALUE INDEX  likewise, or "rejected"

#include <chrono>
#include <iostream>
#include <string>

#include <discovery/agent.h>

namespace {

constexpr std::chrono::milliseconds kReadTimeout{700}, kWriteTimeout{8000};
const discovery::Read kConsistent{.consistency = discovery::Consistency::kConsistent,
                                  .call = {.timeout = kReadTimeout}};

std::string get(const discovery::KVStore& kv, const std::string& key) {
  const auto view = kv.get(key, kConsistent).get();
  if (!view.ok()) return "failed";
  const auto& pair = *view->value;
  return pair ? "ok " + std::to_string(pair->modified) + ' ' + pair->value : "ok 0 ";
}

std::string put(const discovery::KVStore& kv, const discovery::Put& write) {
  const discovery::Status status = kv.put(write, {.timeout = kWriteTimeout}).get().status();
  if (status.code() == discovery::Code::kConflict) return "rejected";
  if (status.code() == discovery::Code::kUnknownOutcome) return "unknown";
  return status.ok() ? "ok" : "failed";
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  const auto agent = discovery::Agent::start({.mode = discovery::Mode::kRemote, .remote_urls = {argv[1]}});
  if (!agent.ok()) return 1;
  const discovery::KVStore kv = (*agent)->kv();
  for (std::string verb, key; std::cin >> verb >> key;) {
    // Enough concurrent calls that this one shares their connection and their confirmation of the leader.
    for (int i = 0; i < 16; ++i) kv.get(key, kConsistent).then([](const auto&) {});
    discovery::Put write{.key = key};
    if (verb != "get") std::cin >> write.value;
    if (verb == "cas") std::cin >> write.if_modified.emplace();
    std::cout << (verb == "get" ? get(kv, key) : put(kv, write)) << std::endl;
  }
}
