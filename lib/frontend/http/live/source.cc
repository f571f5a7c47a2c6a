#include "lib/frontend/http/live/source.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "lib/foundation/env/random.h"

namespace discovery::http::live {
namespace {

/// The last group of a UUID: 48 random bits.
std::string random_source_id(env::Env& env) {
  const std::string uuid = env::random_uuid(env.random());
  return uuid.substr(uuid.rfind('-') + 1);
}

}  // namespace

WatchSource::WatchSource(env::Env& env) : env_(env), id_(random_source_id(env)) {}

void WatchSource::remove(Viewer& viewer) {
  const auto found = std::find(viewers_.begin(), viewers_.end(), &viewer);
  if (found != viewers_.end()) viewers_.erase(found);
  left_at_ = env_.clock().monotonic();
}

std::string WatchSource::name_of(std::uint64_t version) const {
  return R"("version":")" + id_ + "." + std::to_string(version) + "\",";
}

std::uint64_t WatchSource::number_in(std::string_view version) const {
  if (id_in(version) != id_ || version.size() == id_.size()) return 0;
  version.remove_prefix(id_.size() + 1);
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(version.data(), version.data() + version.size(), number);
  return error == std::errc() && end == version.data() + version.size() ? number : 0;
}

void WatchSource::set_trouble(std::string text, int status, bool ended) {
  if (trouble_.number != 0 && trouble_.text == text && trouble_.ended == ended) return;
  trouble_ = {++troubles_, std::move(text), status, ended};
  tell();
}

void WatchSource::clear_trouble() {
  if (std::exchange(trouble_, {}).number != 0) tell();
}

void WatchSource::tell() {
  if (std::exchange(telling_, true)) return;
  env_.post(lifetime_.guard([this] {
    telling_ = false;
    // A viewer may leave when it is called, and the last one may destroy this source.
    const base::Lifetime::Token alive = lifetime_.token();
    for (Viewer* viewer : std::vector(viewers_)) {
      if (alive.expired()) return;
      if (std::find(viewers_.begin(), viewers_.end(), viewer) != viewers_.end()) viewer->on_news();
    }
  }));
}

bool WatchSource::on_loop_or_post(UniqueFunction<void()> again) {
  if (env_.on_loop()) return true;
  env_.post(lifetime_.guard(std::move(again)));
  return false;
}

}  // namespace discovery::http::live
