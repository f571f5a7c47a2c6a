// /v1/internal/ui/live: the update stream of the web interface.

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "lib/frontend/http/live/streams.h"
#include "lib/frontend/http/v1/routes.h"

namespace discovery::http::v1 {
namespace {

template <class Number>
bool read_number(std::string_view text, Number& number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return !text.empty() && error == std::errc() && end == text.data() + text.size();
}

/// Takes the text up to the next space, or all that is left.
std::string_view take_word(std::string_view& text) {
  const std::size_t end = std::min(text.find(' '), text.size());
  const std::string_view word = text.substr(0, end);
  text.remove_prefix(std::min(end + 1, text.size()));
  return word;
}

/// What a page wants to see. kInvalidArgument.
Result<live::Streams::Wishes> read_wishes(const Request& request) {
  constexpr std::size_t kMaxWishBytes = 16384;
  const Call call = request.call();
  live::Streams::Wishes wishes;
  for (const Params::Param& param : request.params) {
    if (param.name != "watch") continue;
    std::string_view text = param.value;
    if (text.size() + call.token.size() + call.datacenter.size() > kMaxWishBytes)
      return invalid_argument("a watch is longer than " + std::to_string(kMaxWishBytes) + " bytes");
    live::Streams::Wish wish;
    if (!read_number(take_word(text), wish.number))
      return invalid_argument("a watch must begin with its number");
    const std::string_view topic = take_word(text);
    wish.topic = live::find_topic(topic);
    if (wish.topic == nullptr) return invalid_argument("unknown topic " + std::string(topic));
    wish.version = take_word(text);
    wish.argument = text;
    wishes.push_back(std::move(wish));
  }
  if (wishes.size() > live::Streams::kMaxWatches)
    return invalid_argument("a page can watch at most " + std::to_string(live::Streams::kMaxWatches) +
                            " topics at a time");
  return wishes;
}

/// Answers, if there is no interface or the request makes no sense.
bool refuse_live(const Request& request, Reply& reply, const Result<live::Streams::Wishes>& wishes) {
  if (!request.context.options.ui.enabled) {
    std::move(reply).text(404, "UI is not enabled");
  } else if (!wishes.ok()) {
    std::move(reply).refuse(wishes.status());
  } else {
    return false;
  }
  return true;
}

/// GET /v1/internal/ui/live: an answer without an end, see live::Streams. Each `watch` is "number topic
/// version argument", where a version of "-" stands for none.
void ui_live(Request& request, Reply reply) {
  const auto wishes = read_wishes(request);
  if (refuse_live(request, reply, wishes)) return;
  live::Streams& streams = request.context.live;
  if (const Status status = streams.admit(request.share); !status.ok())
    return std::move(reply).over_limit(429, "live_streams", std::string(status.message()));
  streams.open(std::move(reply), *wishes, request);
}

/// GET /v1/internal/ui/live/:stream: what that answer is to show from now on; `turn` counts these calls.
void ui_live_change(Request& request, Reply reply) {
  const auto wishes = read_wishes(request);
  if (refuse_live(request, reply, wishes)) return;
  std::uint64_t turn = 0;
  if (!read_number(request.params.get("turn"), turn))
    return std::move(reply).text(400, "turn must be a number");
  const Status status = request.context.live.change(request.tail, turn, *wishes, request);
  if (!status.ok()) return std::move(reply).fail(status);
  std::move(reply).empty(204);
}

bool are_pages_crowded(const Context& context) { return context.live.is_crowded(); }

constexpr Route kUiLiveRoutes[] = {
    {"/v1/internal/ui/live", kGet, ui_live, {.is_crowded = are_pages_crowded}},
    {"/v1/internal/ui/live/", kGet, ui_live_change, {.is_crowded = are_pages_crowded}},
};

}  // namespace

std::span<const Route> ui_live_routes() { return kUiLiveRoutes; }

}  // namespace discovery::http::v1
