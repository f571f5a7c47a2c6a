#include "lib/frontend/http/rendering.h"

#include <algorithm>
#include <memory>
#include <new>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_format.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/topology.h"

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

// --- JSON size ---------------------------------------------------------------------------------------------

namespace {

/// The usual lengths of records: names of fields, punctuation, short values.
constexpr std::size_t kKey = 160;
constexpr std::size_t kSmallRecord = 250;
constexpr std::size_t kService = 450;
constexpr std::size_t kText = 8;  // in a list or a map, without what it says

template <class T>
concept List = !std::is_convertible_v<const T&, std::string_view> && requires(const T& list) {
  list.begin();
};

/// Adds up, until it is enough. Large may be what has no bound of its own: texts and lists.
class Counter {
 public:
  explicit Counter(std::size_t enough) : enough_(enough) {}

  std::size_t size() const noexcept { return size_; }

  void add(std::string_view text) { size_ += kText + text.size(); }
  void add(const model::KvEntryRef& entry) { add_key(*entry, true); }
  void add(const model::NodePtr& node) {
    size_ += kSmallRecord;
    add(node->tagged_addresses);
    add(node->meta);
  }
  void add(const model::ServicePtr& service) {
    size_ += kService;
    add(service->tags);
    add(service->meta);
    add(service->tagged_addresses);
    if (!service->proxy) return;
    add(service->proxy->config.json);
    for_each(service->proxy->expose.paths,
             [&](const auto& path) { size_ += kSmallRecord + path.path.size(); });
    for_each(service->proxy->upstreams,
             [&](const auto& upstream) { size_ += kSmallRecord + upstream.config.json.size(); });
  }
  void add(const model::CheckPtr& check) {
    size_ += kSmallRecord + check->notes.size() + check->output.size();
    add(check->service_tags);
    if (!check->definition) return;
    add(check->definition->body);
    add(check->definition->header);
    add(check->definition->script_args);
  }
  void add(const model::SessionPtr& session) {
    size_ += kSmallRecord;
    add(session->checks);
    if (session->node_checks) add(*session->node_checks);
    if (session->service_checks) size_ += kSmallRecord * session->service_checks->size();
  }
  void add(const model::AuthorityPtr& authority) {
    for_each(authority->roots, [&](const auto& root) { size_ += kSmallRecord + root.root_cert.size(); });
  }
  void add(const model::QueryExecutionPtr& found) { add(found->nodes); }
  void add(const model::AclRecord&) { size_ += kSmallRecord; }
  void add(const model::ServedService& service) { add(service.instances); }
  void add(const model::TopologyPtr& topology) {
    add(topology->upstreams.instances);
    add(topology->downstreams.instances);
  }
  /// Records that are small, and few.
  template <class Record>
  void add(const std::shared_ptr<const Record>&) {
    size_ += kSmallRecord;
  }
  void add(const model::CoordinatePtr& coordinate) {
    size_ += kSmallRecord + 3 * kText * coordinate->coordinate.vec.size();
  }
  void add(const model::ServiceNode& row) {
    add(row.node);
    add(row.service);
  }
  void add(const model::CheckServiceNode& row) {
    add(row.node);
    add(row.service);
    add(row.checks);
  }
  void add(const model::NodeServices& of_node) { add(of_node.services); }
  void add(const model::NodeDetail& row) {
    add(row.node);
    add(row.services);
    add(row.checks);
  }
  void add(const model::Count&) { size_ += kText; }
  void add(const model::AgentService& own) { add(own.service); }
  void add(const model::ServiceAddress& address) { add(address.address); }
  void add(const model::TxnKey& key) { add_key(*key.entry, key.shows_value); }
  void add(const model::TxnRow& row) {
    std::visit([&](const auto& shown) { add(shown); }, row);
  }
  void add(const model::TxnResults& results) { add(results.rows); }
  template <class Key, class Value>
  void add(const std::pair<Key, Value>& entry) {
    add(entry.first);
    add(entry.second);
  }
  template <List Items>
  void add(const Items& items) {
    for_each(items, [&](const auto& item) { add(item); });
  }

 private:
  template <class Items, class Add>
  void for_each(const Items& items, Add&& add_one) {
    for (const auto& item : items) {
      if (size_ > enough_) return;
      add_one(item);
    }
  }
  void add_key(const model::KvEntry& entry, bool shows_value) {
    size_ += kKey + entry.key().size() + (shows_value ? entry.value().size() / 3 * 4 : 0);
  }

  std::size_t size_ = 0;
  const std::size_t enough_;
};

template <class What>
std::size_t count(const What& what, std::size_t enough) {
  Counter counter(enough);
  counter.add(what);
  return counter.size();
}

}  // namespace

std::size_t json_size(const model::Value& value, std::size_t enough) {
  return std::visit([enough](const auto& rows) { return count(rows, enough); }, value);
}
std::size_t json_size(std::span<const model::AgentService> services, std::size_t enough) {
  return count(services, enough);
}
std::size_t json_size(std::span<const model::CheckPtr> checks, std::size_t enough) {
  return count(checks, enough);
}

// --- rendering ---------------------------------------------------------------------------------------------

namespace {

using Form = model::SharedAnswer::Form;

/// Giving back more memory than this takes long.
constexpr std::size_t kLongToFree = 1U << 20;
/// How many clients one turn of the loop sends a body to before it lets others have theirs.
constexpr std::size_t kSendBatch = 4;

Form plain_form(Format format) { return format.pretty ? Form::kJsonPretty : Form::kJson; }
Form gzip_form(Format format) { return format.pretty ? Form::kJsonPrettyGzip : Form::kJsonGzip; }

std::string to_json(const model::Value& value, const View& view, Format format) {
  std::string json;
  view.render(json, value, format.pretty ? codec::JsonStyle::kPretty : codec::JsonStyle::kCompact);
  if (format.pretty) json += '\n';
  return json;
}

Status no_memory() { return {Code::kResourceExhausted, "There is no memory for this answer"}; }

Rendered render_with_memory(const model::SharedAnswer& answer, const View& view, Format format) {
  if (!view.shares_bytes) {
    std::string json = to_json(answer.value(), view, format);
    if (format.gzip && json.size() >= kMinGzipSize) {
      if (std::string compressed = base::gzip(json); !compressed.empty())
        return {std::make_shared<const std::string>(std::move(compressed)), true};
    }
    return {std::make_shared<const std::string>(std::move(json)), false};
  }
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
                 "too many long answers at a time (limit " + std::to_string(kMaxUnderWay) + ")"));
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
  const std::size_t behind = to_free_->load(std::memory_order_relaxed);
  if (behind > 0 && behind + size > kMaxToFree) return;
  const auto counted = [sum = to_free_, size](const std::string*) {
    sum->fetch_sub(size, std::memory_order_relaxed);
  };
  to_free_->fetch_add(size, std::memory_order_relaxed);
  // It is no longer counted once it is gone, wherever that happens.
  std::shared_ptr<const std::string> token(bytes.get(), counted);
  (void)workers_->run(
      [bytes = std::move(bytes), token = std::move(token)]() mutable {
        bytes.reset();
        token.reset();
      },
      nullptr);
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
