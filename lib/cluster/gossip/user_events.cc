#include "lib/cluster/gossip/user_events.h"

#include <algorithm>
#include <utility>

#include "lib/cluster/gossip/wire.h"

namespace discovery::gossip {
namespace {

Status too_large(std::string_view when) {
  return invalid_argument("user event exceeds configured limit of " + std::to_string(UserEvents::kMaxBytes) +
                          " bytes " + std::string(when) + " encoding");
}

}  // namespace

std::size_t UserEvents::encoded_size(const UserEventMessage& message) {
  return encode(SerfType::kUserEvent, message).size();
}

Status UserEvents::check(const UserEventMessage& message) {
  if (message.name.size() + message.payload.size() > kMaxBytes) return too_large("before");
  return encoded_size(message) > kMaxBytes ? too_large("after") : Status();
}

Result<UserEventMessage> UserEvents::make(std::string name, std::string payload) {
  UserEventMessage message{.ltime = time(), .name = std::move(name), .payload = std::move(payload)};
  if (Status status = check(message); !status.ok()) return status;
  clock_.tick();
  return message;
}

bool UserEvents::receive(const UserEventMessage& message) {
  if (!clock_.witness(message.ltime) || message.ltime < first_) return false;
  if (time() > kMemory && message.ltime < time() - kMemory) return false;
  Seen& seen = seen_[message.ltime % kMemory];
  if (seen.ltime != message.ltime) {
    bytes_ -= seen.bytes;
    seen = {.ltime = message.ltime};
  }
  Content content{message.name, message.payload};
  if (std::find(seen.events.begin(), seen.events.end(), content) != seen.events.end()) return false;
  const std::size_t size = sizeof(Content) + message.name.size() + message.payload.size();
  if (seen.events.size() >= kMaxAtOneTime || bytes_ + size > kMaxRemembered) return false;
  seen.events.push_back(std::move(content));
  seen.bytes += size;
  bytes_ += size;
  return true;
}

}  // namespace discovery::gossip
