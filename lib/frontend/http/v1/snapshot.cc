// /v1/snapshot: saving and restoring the state.

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/frontend/http/write.h"

namespace discovery::http::v1 {
namespace {

/// An archive on its way. After a failure the answer lacks its end, so that no client takes it for whole.
struct Download {
  http1::ResponseStream stream;
  std::function<Async<std::string>()> more;
};

void send_more(const std::shared_ptr<Download>& download) {
  download->more().then([download](Result<std::string> piece) {
    if (!piece.ok()) return;
    if (piece->empty()) return std::move(download->stream).finish();
    download->stream.write(*std::move(piece), [download](const Status& sent) {
      if (sent.ok()) send_more(download);
    });
  });
}

/// A stale archive that is older than a positive `max_stale` is requested again from the leader.
void send_archive(model::AgentControl& control, const Call& call, bool stale, Duration max_stale,
                  Reply reply) {
  control.save_state(call, stale)
      .then([&control, call, max_stale, reply = std::move(reply)](Result<model::SavedState> saved) mutable {
        if (!saved.ok()) return std::move(reply).fail(saved.status());
        if (max_stale > Duration::zero() && saved->last_contact > max_stale)
          return send_archive(control, call, /*stale=*/false, {}, std::move(reply));
        http1::Response response = reply.response();
        response.headers.add("Content-Type", "application/x-gzip");
        Meta meta;
        meta.index = saved->index;
        meta.known_leader = saved->known_leader;
        meta.last_contact = saved->last_contact;
        add_meta(response.headers, meta);
        response.body = std::move(saved->archive);
        if (!saved->more) return std::move(reply).send_as_is(std::move(response));
        send_more(std::make_shared<Download>(
            Download{std::move(reply).stream(std::move(response)), std::move(saved->more)}));
      });
}

void save(model::AgentControl& control, const Request& request, Reply reply) {
  const std::string_view text = request.params.get("max_stale");
  const Result<Duration> max_stale = base::parse_go_duration(text.empty() ? "0s" : text);
  if (!max_stale.ok())
    return std::move(reply).fail(invalid_argument("Invalid max_stale value " + base::go_quote(text)));
  send_archive(control, request.call(), request.params.has("stale"), *max_stale, std::move(reply));
}

constexpr std::string_view kLimitHint = " Raise limits.snapshot_max_size to restore this snapshot.";

/// Empty once it has been sent.
using SharedReply = std::shared_ptr<std::optional<Reply>>;

Async<std::string> read_piece(const SharedReply& reply, std::uint64_t limit) {
  if (!reply || !*reply) return Status(Code::kCancelled, "the request was cancelled");
  return Async<std::string>::pending([reply, limit](Async<std::string>::Callback done) {
    (*reply)->read_body([reply, limit, done = std::move(done)](Result<std::string> piece) mutable {
      if (piece.status().code() == Code::kResourceExhausted) {
        std::exchange(*reply, std::nullopt)
            .value()
            .over_limit(413, "body",
                        "Request body too large, max size: " + std::to_string(limit) + " bytes." +
                            std::string(kLimitHint));
      }
      done(std::move(piece));
    });
  });
}

void answer_restore(Reply reply, const Result<std::map<std::string, std::size_t>>& left_out) {
  if (!left_out.ok()) return std::move(reply).fail(left_out.status());
  http1::Response response = reply.response();
  std::string names;
  for (const auto& [kind, count] : *left_out)
    names += (names.empty() ? "" : ", ") + std::to_string(count) + " " + kind;
  if (!names.empty()) response.headers.add("X-Discovery-Left-Out", names);
  std::move(reply).send(std::move(response));
}

void restore(model::AgentControl& control, Request& request, Reply reply) {
  if (request.params.has("stale")) return std::move(reply).text(500, "stale not allowed for restore");
  const std::uint64_t limit = request.context.options.max_snapshot_size;
  if (refuse_large_body(request, reply, limit, kLimitHint)) return;
  const SharedReply shared = std::make_shared<std::optional<Reply>>(std::move(reply));
  model::IncomingArchive archive{std::move(request.message.body)};
  if (request.message.body_continues)
    archive.more = [weak = std::weak_ptr(shared), limit] { return read_piece(weak.lock(), limit); };
  control.restore_state(std::move(archive), request.call()).then([shared](const auto& left_out) {
    if (*shared) answer_restore(*std::exchange(*shared, std::nullopt), left_out);
  });
}

/// GET /v1/snapshot: the whole state as an archive. PUT: replaces it by that of one.
void snapshot(Request& request, Reply reply) {
  model::AgentControl* control = request.context.around.control;
  if (control == nullptr)
    return std::move(reply).text(501, "/v1/snapshot is not available: the agent has no control interface");
  request.method == Method::kGet ? save(*control, request, std::move(reply))
                                 : restore(*control, request, std::move(reply));
}

constexpr Route kSnapshotRoutes[] = {
    {"/v1/snapshot", kGetPut, snapshot, kManagement},
};

}  // namespace

std::span<const Route> snapshot_routes() { return kSnapshotRoutes; }

}  // namespace discovery::http::v1
