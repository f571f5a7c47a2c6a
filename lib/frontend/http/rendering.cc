#include "lib/frontend/http/rendering.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <new>
#include <string_view>
#include <utility>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/deflate/gzip.h"
#include "lib/frontend/http/json_size.h"

namespace discovery::http {
namespace {

/// The weight among the parameters of a coding; 1 where none is given, 0 where it cannot be read.
double weight(std::string_view parameters) {
  for (std::size_t start = 0; start < parameters.size();) {
    const std::size_t end = std::min(parameters.find(';', start), parameters.size());
    const std::string_view parameter = base::trim(parameters.substr(start, end - start));
    start = end + 1;
    if (parameter.size() < 2 || (parameter[0] != 'q' && parameter[0] != 'Q') || parameter[1] != '=') continue;
    const auto value = base::parse_go_float(parameter.substr(2));
    return value.ok() ? *value : 0;
  }
  return 1;
}

}  // namespace

bool accepts_gzip(std::string_view accept_encoding) {
  for (std::size_t start = 0; start < accept_encoding.size();) {
    const std::size_t end = std::min(accept_encoding.find(',', start), accept_encoding.size());
    const std::string_view coding = accept_encoding.substr(start, end - start);
    start = end + 1;
    const std::size_t name_end = std::min(coding.find(';'), coding.size());
    if (!base::equal_ignoring_case(base::trim(coding.substr(0, name_end)), "gzip")) continue;
    return name_end == coding.size() || weight(coding.substr(name_end + 1)) > 0;
  }
  return false;
}

namespace {

using Form = model::SharedAnswer::Form;

/// Giving back more memory than this takes long.
constexpr std::size_t kLongToFree = 1U << 20;
/// How many clients one turn of the loop sends a body to before it lets others have theirs.
constexpr std::size_t kSendBatch = 4;

/// One count for the process, so that the limit does not grow with the number of event loops.
std::atomic<std::size_t>& bytes_to_free() {
  static std::atomic<std::size_t> bytes = 0;
  return bytes;
}

Form plain_form(Format format) { return format.pretty ? Form::kJsonPretty : Form::kJson; }
Form gzip_form(Format format) { return format.pretty ? Form::kJsonPrettyGzip : Form::kJsonGzip; }

std::string to_json(const model::Value& value, const View& view, Format format) {
  std::string json;
  view.render(json, value, format.pretty ? codec::JsonStyle::kPretty : codec::JsonStyle::kCompact);
  if (format.pretty) json += '\n';
  return json;
}

Status no_memory() { return {Code::kResourceExhausted, "Not enough memory for this response"}; }

/// The compressed form may outlast the plain one.
model::SharedAnswer::Bytes find_gzip(const model::SharedAnswer& answer, Format format) {
  model::SharedAnswer::Bytes compressed = format.gzip ? answer.find(gzip_form(format)) : nullptr;
  return compressed && !compressed->empty() ? compressed : nullptr;
}

Rendered render_with_memory(const model::SharedAnswer& answer, const View& view, Format format) {
  if (!view.shares_bytes) {
    std::string json = to_json(answer.value(), view, format);
    if (format.gzip && json.size() >= kMinGzipSize) {
      if (std::string compressed = base::gzip(json); !compressed.empty())
        return {std::make_shared<const std::string>(std::move(compressed)), true};
    }
    return {std::make_shared<const std::string>(std::move(json)), false};
  }
  if (auto compressed = find_gzip(answer, format)) return {std::move(compressed), true};
  const auto bytes = answer.bytes(plain_form(format),
                                  [&](const model::Value& value) { return to_json(value, view, format); });
  if (!format.gzip || bytes->size() < kMinGzipSize) return {bytes, false};
  const auto compressed =
      answer.bytes(gzip_form(format), [&bytes](const model::Value&) { return base::gzip(*bytes); });
  if (compressed->empty()) return {bytes, false};
  return {compressed, true};
}

}  // namespace

Result<Rendered> render(const model::SharedAnswer& answer, const View& view, Format format) {
  try {
    return render_with_memory(answer, view, format);
  } catch (const std::bad_alloc&) {
    return no_memory();
  }
}

bool takes_long(const model::SharedAnswer& answer, const View& view, Format format) {
  if (view.shares_bytes) {
    if (find_gzip(answer, format)) return false;
    if (const auto plain = answer.find(plain_form(format))) {
      return format.gzip && plain->size() > kLongGzip && !answer.find(gzip_form(format));
    }
  }
  const std::size_t enough = format.gzip ? kLongGzip : kLongJson;
  return json_size(answer.value(), enough) > enough;
}

Renderings::Renderings(env::Env& env) : env_(env), workers_(env.make_workers(kMaxUnderWay)) {}

Renderings::~Renderings() {
  lifetime_.end();
  workers_.reset();
}

void Renderings::start(std::shared_ptr<const model::SharedAnswer> answer, const View& view, Format format,
                       Ready ready) {
  const Key key(answer.get(), &view, format);
  Waiting& waiting = waiting_[key];
  waiting.push_back(std::move(ready));
  if (waiting.size() > 1) return;
  auto result = std::make_shared<Result<Rendered>>(no_memory());
  // The answer stays until the end: by its address it is found by who wants the same.
  const auto work = [result, raw = answer.get(), &view, format] { *result = render(*raw, view, format); };
  const Status status = workers_->run(work, [this, key, result, held = std::move(answer)] {
    deliver(std::move(waiting_.extract(key).mapped()), *result);
  });
  if (status.ok()) return;
  deliver(std::move(waiting_.extract(key).mapped()),
          Status(Code::kResourceExhausted,
                 "too many concurrent large responses (limit " + std::to_string(kMaxUnderWay) + ")"));
}

void Renderings::deliver(Waiting waiting, const Result<Rendered>& rendered, std::size_t from) {
  const std::size_t end = std::min(waiting.size(), from + kSendBatch);
  for (std::size_t at = from; at < end; ++at) waiting[at](rendered);
  if (end == waiting.size()) return;
  env_.post(lifetime_.guard([this, rendered, rest = std::move(waiting), end]() mutable {
    deliver(std::move(rest), rendered, end);
  }));
}

void Renderings::compress(http1::Body body, Compressed ready) {
  struct Job {
    http1::Body body;
    Compressed ready;
    bool compressed = false;
  };
  auto job = std::make_shared<Job>();
  job->body = std::move(body);
  job->ready = std::move(ready);
  const auto work = [raw = job.get()] {
    try {
      std::string smaller = base::gzip(raw->body.view());
      if (smaller.empty()) return;
      raw->body = std::move(smaller);
      raw->compressed = true;
    } catch (const std::bad_alloc&) {  // it goes as it is
    }
  };
  const auto done = [job] { job->ready(std::move(job->body), job->compressed); };
  if (!workers_->run(work, done).ok()) done();
}

std::shared_ptr<const std::string> Renderings::freed_by_worker(std::shared_ptr<const std::string> bytes) {
  if (bytes->size() < kLongToFree) return bytes;
  const std::string* const text = bytes.get();
  return {text, [this, &env = env_, owner = lifetime_.token(),
                 held = std::move(bytes)](const std::string*) mutable {
            if (env.on_loop() && !owner.expired()) free_later(std::move(held));
          }};
}

void Renderings::free_later(std::shared_ptr<const std::string> bytes) {
  const std::size_t size = bytes->size();
  const std::size_t behind = bytes_to_free().load(std::memory_order_relaxed);
  if (behind > 0 && behind + size > kMaxToFree) return;
  bytes_to_free().fetch_add(size, std::memory_order_relaxed);
  const std::string* const text = bytes.get();
  // It is no longer counted once it is gone, wherever that happens.
  workers_->discard({text, [size, held = std::move(bytes)](const std::string*) mutable {
                       held.reset();
                       bytes_to_free().fetch_sub(size, std::memory_order_relaxed);
                     }});
}

void Renderings::run(UniqueFunction<void()> work, UniqueFunction<void(Status)> done) {
  struct Job {
    UniqueFunction<void()> work;
    UniqueFunction<void(Status)> done;
    Status outcome{};

    void run() {
      try {
        work();
      } catch (const std::bad_alloc&) {
        outcome = no_memory();
      }
    }
  };
  auto job = std::make_shared<Job>(Job{std::move(work), std::move(done)});
  if (workers_->run([job] { job->run(); }, [job] { job->done(std::move(job->outcome)); }).ok()) return;
  job->run();
  job->done(std::move(job->outcome));
}

}  // namespace discovery::http
