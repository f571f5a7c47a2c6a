// What the programs of a story do, and how their results are recorded.

#include <algorithm>
#include <iterator>

#include "tests/simulation/cluster/archives.h"
#include "tests/simulation/cluster/story.h"

namespace discovery::node {

void Story::work_for(Duration span) {
  for (const Duration end = fleet_.world.now() + span; fleet_.world.now() < end;) {
    const std::size_t at = draw(3) == 0 ? draw(kServers) : draw(fleet_.size());
    on_machine(at, [this, at] { work(at); });
    fleet_.world.run_for(std::chrono::milliseconds(1 + draw(2) * draw(200)));
  }
}

/// A request to a paused agent waits in its socket, among the timers and messages that are due.
void Story::on_machine(std::size_t at, UniqueFunction<void()> task) {
  if (fleet_.runs(at)) fleet_.machine(at).post(std::move(task));
}

void Story::work(std::size_t at) {
  const std::size_t what = draw(20);
  const std::string key = any_key();
  if (what < 6) return write(at, key);
  if (what < 15) return read(at, what == 13 ? kEra : key, any_read_mode(), what == 14);
  if (what == 15) return await(at, fleet_.offer(at, "web" + key), [](const auto&) {});
  if (what == 16)
    return await(at, fleet_.agent(at).parts().local->deregister_service("web" + key, {}), [](const auto&) {});
  if (at >= kFar) return;
  if (what > 17) return contend(at);
  if (draw(3) == 0) return back_up(at, draw(2) == 0);
  model::ListServiceHealth steady;
  steady.service = "steady";
  await(at, fleet_.backend(at).query(steady, {}), [this](const Result<model::Answer>& answer) {
    if (answer.ok() && model::value_rows(answer->value()) != 1) fail("a living service is missing");
  });
}

void Story::write(std::size_t at, const std::string& key) {
  const std::string value = std::to_string(++moment_);
  histories_[key].push_back(
      {Operation::Kind::kWrite, value, moment_, Operation::kOpen, "a put at " + name_of(at)});
  await(at, fleet_.backend(at).apply(model::KvOperation{.key = key, .value = value}, home()),
        [this, key, value](const Result<model::Outcome>& outcome) {
          std::vector<Operation>& history = histories_[key];
          const auto own = std::find_if(history.begin(), history.end(),
                                        [&](const Operation& each) { return each.value == value; });
          if (outcome.ok()) {
            own->ended = ++moment_;
            acknowledged_ = std::max(acknowledged_, own->began);
          } else if (outcome.status().code() != Code::kUnknownOutcome) {
            history.erase(own);  // any other failure promises that nobody will ever read it
          }
        });
}

std::string_view Story::any_read_mode() {
  constexpr std::string_view kModes[] = {"consistent", "default", "default", "stale"};
  const std::string_view mode = kModes[draw(std::size(kModes))];
  return options_.reads.contains(mode) ? mode : kModes[0];
}

void Story::read(std::size_t at, const std::string& key, std::string_view mode, bool blocking) {
  model::Read how;
  if (blocking) {
    how.min_index = Index{1} << 40;  // only the timeout ends it
    how.wait = std::chrono::milliseconds(50 + draw(10'000));
  }
  how.consistency = mode == "stale"     ? Consistency::kStale
                    : mode == "default" ? Consistency::kDefault
                                        : Consistency::kConsistent;
  how.call = home();
  // A blocking default read may share an RPC that began before it.
  const bool stale =
      (mode == "stale" && !options_.stale_counts_as_current) || (mode == "default" && blocking);
  Operation operation{stale ? Operation::Kind::kStaleRead : Operation::Kind::kRead, "", ++moment_, 0,
                      "a " + std::string(mode) + " read at " + name_of(at)};
  await(at, fleet_.backend(at).query(model::GetKey{key}, how),
        [this, key, operation](const Result<model::Answer>& answer) mutable {
          if (!answer.ok()) return;
          const auto& entries = std::get<model::KvEntries>(answer->value());
          if (!entries.empty()) operation.value = entries[0]->value();
          operation.ended = ++moment_;
          histories_[key].push_back(operation);
        });
}

// --- backups and restores ---------------------------------------------------------------------------------

void Story::back_up(std::size_t at, bool stale) {
  if (!options_.reads.contains("backup")) return;
  const Operation read{stale ? Operation::Kind::kStaleRead : Operation::Kind::kRead, "", ++moment_, 0,
                       (stale ? "a stale backup at " : "a backup at ") + name_of(at)};
  await(at, fleet_.agent(at).control().save_state({}, stale),
        [this, at, read](const Result<model::SavedState>& saved) {
          if (saved.ok()) download(at, *saved, read);
        });
}

void Story::download(std::size_t at, model::SavedState saved, const Operation& read) {
  if (!saved.more) return check_backup(saved.archive, read);
  Async<std::string> next = saved.more();
  await(at, std::move(next),
        [this, at, saved = std::move(saved), read](const Result<std::string>& piece) mutable {
          if (!piece.ok()) return;
          if (piece->empty()) return check_backup(saved.archive, read);
          saved.archive += *piece;
          download(at, std::move(saved), read);
        });
}

/// A backup is a read of all keys at once.
void Story::check_backup(const std::string& archive, Operation read) {
  const auto values = values_in_archive(archive, checked_keys());
  if (!values.ok()) return fail(read.what + " is damaged: " + values.status().message());
  const std::string& era = values->at(kEra);
  // Only a replaced server may have an earlier state than the one that all had before the first fault.
  if (era.empty() && !wiped_) fail(read.what + " lacks a key that every server has stored");
  read.ended = ++moment_;
  for (const auto& [key, value] : *values) {
    if (value.starts_with("restore") && value != era) fail(read.what + " has only a part of " + value);
    read.value = value;
    histories_[key].push_back(read);
  }
}

/// The backup's index is below the cluster's or far above it. A restore that fails may still take effect.
Async<Unit> Story::restore(std::size_t at) {
  const std::string value = "restore" + std::to_string(++restores_);
  const auto archive = rewrite_archive(backup_, checked_keys(), value, draw(2) * restores_ * 1'000'000);
  REQUIRE(archive.ok());
  ++moment_;
  for (const std::string& key : checked_keys())
    histories_[key].push_back(
        {Operation::Kind::kWrite, value, moment_, Operation::kOpen, "a restore at " + name_of(at)});
  return Async<Unit>::pending([this, at, value, archive = *archive](Async<Unit>::Callback done) {
    await(at, fleet_.agent(at).control().restore_state({archive}, {}),
          [this, value, done = std::move(done)](const auto& restored) mutable {
            if (!restored.ok()) return done(restored.status());
            ++moment_;
            for (auto& [key, history] : histories_)
              for (Operation& each : history)
                if (each.kind == Operation::Kind::kWrite && each.value == value) each.ended = moment_;
            done(Unit{});
          });
  });
}

// --- locks ------------------------------------------------------------------------------------------------

/// Takes the lock by a session that nobody renews; and one who has ever had it writes as if he still did.
void Story::contend(std::size_t at) {
  using model::Verb;
  const auto with_lock = [](Verb verb, const std::string& session) {
    return model::TxnCommand{
        {model::KvOperation{.verb = verb, .key = "lock", .value = "", .session = session},
         model::KvOperation{.key = "guarded", .value = session},
         model::KvOperation{.verb = Verb::kGet, .key = kEra, .value = ""}}};
  };
  const auto fence_of = [](const model::Outcome& outcome) {
    const auto& rows = std::get<model::TxnResults>(outcome.details->value()).rows;
    return Fence(std::get<model::TxnKey>(rows.back()).entry->value(),
                 std::get<model::TxnKey>(rows.at(0)).entry->lock_index());
  };
  if (!holders_.empty()) {
    const auto holder = std::next(holders_.begin(), static_cast<std::ptrdiff_t>(draw(holders_.size())));
    await(at, fleet_.backend(at).apply(with_lock(Verb::kCheckSession, holder->second), {}),
          [this, fence_of, fence = holder->first](const Result<model::Outcome>& outcome) {
            if (outcome.ok() && outcome->result && fence_of(*outcome).first == fence.first)
              guarded_[fence.first][outcome->index] = fence.second;
          });
  }
  model::SessionCommand create;
  create.session.node = name_of(at);
  create.session.ttl = "10s";
  create.session.lock_delay = 1s;
  await(at, fleet_.backend(at).apply(create, {}),
        [this, at, with_lock, fence_of](const Result<model::Outcome>& made) {
          if (!made.ok()) return;
          await(at, fleet_.backend(at).apply(with_lock(Verb::kLock, made->id.str()), {}),
                [this, fence_of, session = made->id.str()](const Result<model::Outcome>& outcome) {
                  if (!outcome.ok() || !outcome->result) return;
                  const Fence fence = fence_of(*outcome);
                  guarded_[fence.first][outcome->index] = fence.second;
                  if (!holders_.emplace(fence, session).second) fail("two hold the lock with one fence");
                });
        });
}

// --- single steps of an operator; nothing: the step failed or took too long -------------------------------

std::optional<model::Outcome> Story::attempt(model::Command command, Status* failure) {
  const auto outcome = Fleet::begin(fleet_.backend(kSteady).apply(std::move(command), {}));
  if (!fleet_.world.run_until([&] { return outcome->has_value(); }, 3s)) return std::nullopt;
  if (failure != nullptr) *failure = (*outcome)->status();
  return (*outcome)->ok() ? std::optional(***outcome) : std::nullopt;
}

std::optional<model::Answer> Story::ask(model::Query query) {
  model::Read how;
  how.consistency = Consistency::kConsistent;
  const auto answer = Fleet::begin(fleet_.backend(kSteady).query(std::move(query), how));
  const bool answered = fleet_.world.run_until([&] { return answer->has_value(); }, 3s);
  return answered && (*answer)->ok() ? std::optional(***answer) : std::nullopt;
}

std::optional<std::string> Story::value_of(const std::string& key) {
  const std::optional<model::Answer> answer = ask(model::GetKey{key});
  if (!answer) return std::nullopt;
  const auto& entries = std::get<model::KvEntries>(answer->value());
  return entries.empty() ? std::string() : std::string(entries[0]->value());
}

}  // namespace discovery::node
