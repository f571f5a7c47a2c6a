// `kv history`, `kv rollback`, `kv purge-history` and `kv history-policy`.

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "daemon/cli/commands.h"
#include "daemon/cli/format.h"
#include "daemon/cli/request_command.h"
#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/model/kv/history.h"

namespace discovery::cli {
namespace {

/// As in the other `kv` commands, a leading slash is dropped, so "/" stands for all keys.
std::string history_key(const std::string& argument) {
  return argument.substr(argument.starts_with('/') ? 1 : 0);
}

ApiRequest history_request(const char* method, const char* endpoint, const std::string& argument,
                           bool recurse = false) {
  return {.method = method,
          .path = std::string("/v1/kv-history/") + endpoint + "/" + escape_path(history_key(argument)),
          .query = recurse ? Query{{"recurse", ""}} : Query()};
}

void add_optional_number(FlagSet& flags, const FlagText& text, std::optional<Index>& target) {
  flags.add(text, false, [&target](const std::string& value) {
    const auto parsed = base::parse_go_uint(value);
    if (parsed.ok()) target = *parsed;
    return parsed.ok() ? Status() : invalid_argument("expected a whole number");
  });
}

class KvHistory final : public RequestCommand {
 public:
  KvHistory() : RequestCommand("KEY") {}
  std::string_view usage() const override {
    return "Usage: discoveryd kv history [options] KEY_OR_PREFIX\n"
           "\n"
           "  Lists the current and earlier versions of a key, newest first, deletions included.\n"
           "  History is recorded only after \"kv history-policy set\".\n"
           "\n"
           "      $ discoveryd kv history config/port\n"
           "      $ discoveryd kv history -diff config/app.yaml\n";
  }

  void declare(FlagSet& flags) override {
    add_optional_number(flags, {"at", "index", "Print only the whole value that the key had at this index."},
                        at_);
    flags.add({"diff", "", "Show each change as a unified diff."}, diff_);
    flags.add({"recurse", "", "Show all keys with this prefix that have history."}, recurse_);
    format_.declare(flags);
    RequestCommand::declare(flags);
  }

 private:
  using Versions = std::vector<model::KeyVersionForm>;

  Status execute(Context& context, ApiClient& client, const std::string& key) override {
    if (at_ && (diff_ || recurse_)) return invalid_argument("Cannot combine -at with -diff or -recurse");
    if (format_.is_json() && (at_ || diff_))
      return invalid_argument("Cannot combine -format=json with -at or -diff");
    std::string json;
    const auto versions = fetch<Versions>(client, history_request("GET", "versions", key, recurse_), &json);
    if (!versions.ok()) return versions.status();
    if (format_.is_json() && (recurse_ || !versions->empty())) return print_answer(context, json);
    if (versions->empty())
      return {Code::kNotFound,
              "No history exists at: " + key + (recurse_ ? "" : " (for a prefix, use -recurse)")};
    if (at_) return print_value(context, *versions, *at_);
    diff_ ? print_diffs(context, *versions) : print_table(context, *versions);
    return {};
  }

  static Status print_value(Context& context, const Versions& versions, Index index) {
    for (const model::KeyVersionForm& version : versions) {
      if (version.index > index) continue;
      if (version.deleted) break;
      context.out << version.value << '\n';
      return {};
    }
    return {Code::kNotFound, "The history has no value at index " + std::to_string(index)};
  }

  static std::string author_text(const model::KeyVersionForm& version) {
    return version.subject.empty() ? version.author : version.author + " " + base::go_quote(version.subject);
  }

  static void print_diffs(Context& context, const Versions& versions) {
    for (std::size_t at = 0; at < versions.size(); ++at) {
      const model::KeyVersionForm& version = versions[at];
      const bool oldest = at + 1 == versions.size() || versions[at + 1].key != version.key;
      context.out << (at == 0 ? "" : "\n") << version.key << (version.deleted ? " deleted" : " written")
                  << " at index " << version.index << (version.time.empty() ? "" : ", ") << version.time
                  << (version.author.empty() ? "" : ", by ") << author_text(version)
                  << (oldest ? " (oldest version kept)\n" : "\n")
                  << diff_versions(oldest ? model::absent_version({}, 0) : to_row(versions[at + 1]),
                                   to_row(version));
    }
  }

  static void print_table(Context& context, const Versions& versions) {
    constexpr std::size_t kShownBytes = 48;
    std::vector<std::vector<std::string>> rows{{"Key", "Index", "Time", "Flags", "Value"}};
    const bool has_authors = std::any_of(versions.begin(), versions.end(),
                                         [](const auto& version) { return !version.author.empty(); });
    if (has_authors) rows.back().emplace_back("Author");
    for (const model::KeyVersionForm& version : versions) {
      std::string value =
          version.deleted ? "(deleted)" : base::go_quote(version.value.substr(0, kShownBytes));
      if (version.value.size() > kShownBytes)
        value += "... (" + std::to_string(version.value.size()) + " bytes)";
      rows.push_back({version.key, std::to_string(version.index), version.time.empty() ? "-" : version.time,
                      std::to_string(version.flags), value});
      if (has_authors) rows.back().push_back(version.author.empty() ? "-" : author_text(version));
    }
    context.out << columns(rows) << '\n';
  }

  OutputFormat format_;
  std::optional<Index> at_;
  bool diff_ = false, recurse_ = false;
};

class KvRollbackCommand final : public RequestCommand {
 public:
  KvRollbackCommand() : RequestCommand("KEY") {}
  std::string_view usage() const override {
    return "Usage: discoveryd kv rollback [options] KEY_OR_PREFIX\n"
           "\n"
           "  Restores a key, or all keys with a prefix, to their state at an earlier index, in\n"
           "  one transaction. Keys that did not exist then are deleted. Without -to it undoes the\n"
           "  latest change, so a second run undoes the first. Keys that a session has locked\n"
           "  are changed only with -force.\n"
           "\n"
           "      $ discoveryd kv rollback -to=844 config/port\n"
           "      $ discoveryd kv rollback -recurse -to=2h config/\n"
           "      $ discoveryd kv rollback -recurse -dry-run config/\n";
  }

  void declare(FlagSet& flags) override {
    flags.add({"dry-run", "", "Only print what would change."}, dry_run_);
    format_.declare(flags);
    flags.add({"force", "", "Also change keys that a session has locked."}, force_);
    add_optional_number(
        flags, {"modify-index", "index", "Fail if any of the keys has changed after this index."}, cas_);
    flags.add({"partial", "", "Skip and list keys that are locked or whose history is too short."}, partial_);
    flags.add({"recurse", "", "Roll back all keys with this prefix."}, recurse_);
    flags.add({"split", "", "Use several transactions if one cannot hold the changes. This is not atomic."},
              split_);
    flags.add(
        {"to", "index|time",
         "What to restore: an index as listed by \"kv history\", an RFC 3339 time, or an age such as 90m."},
        false, [this](const std::string& value) { return parse_target(value); });
    RequestCommand::declare(flags);
  }

 private:
  Status parse_target(const std::string& value) {
    const Result<Index> index = base::parse_go_uint(value);
    const Result<Duration> age = base::parse_go_duration(value);
    to_ = index.ok() ? std::optional(*index) : std::nullopt;
    time_ = base::parse_timestamp(value);
    age_ = !index.ok() && age.ok() && *age > Duration::zero() ? std::optional(*age) : std::nullopt;
    if (to_ || time_ || age_) return {};
    return invalid_argument("expected an index, a time such as 2026-01-02T15:04:05Z, or an age such as 90m");
  }

  Status execute(Context& context, ApiClient& client, const std::string& key) override {
    if (age_) time_ = std::chrono::system_clock::now().time_since_epoch() - *age_;
    if (split_ && !dry_run_ && !to_) {
      // If the leader dies, no answer names the index, and a plain repetition would undo the finished part.
      const auto plan = fetch<KvRollbackResult>(client, request_for(key, /*dry_run=*/true));
      if (!plan.ok()) return plan.status();
      to_ = plan->to;
      time_.reset();
      context.err << "If this rollback is interrupted, repeat it with -to=" << *to_ << '\n';
    }
    std::string json;
    const auto result = fetch<KvRollbackResult>(client, request_for(key, dry_run_), &json);
    if (!result.ok() && !split_ &&
        result.status().message().ends_with("a split rollback uses several transactions and is not atomic)"))
      return {result.status().code(), result.status().message() + "; -split allows that"};
    if (!result.ok()) return result.status();
    if (format_.is_json()) return print_answer(context, json);
    print_keys(context, *result);
    print_summary(context, *result, key);
    return {};
  }

  ApiRequest request_for(const std::string& key, bool dry_run) const {
    ApiRequest request = history_request("PUT", "rollback", key, recurse_);
    if (time_) request.query.emplace_back("time", base::format_timestamp(*time_));
    if (split_) request.query.emplace_back("split", "");
    if (to_) request.query.emplace_back("to", std::to_string(*to_));
    if (cas_) request.query.emplace_back("cas", std::to_string(*cas_));
    if (partial_) request.query.emplace_back("partial", "");
    if (dry_run) request.query.emplace_back("dry-run", "");
    if (force_) request.query.emplace_back("force", "");
    return request;
  }

  static void print_keys(Context& context, const KvRollbackResult& result) {
    const auto print = [&](const char* action, const std::vector<std::string>& names) {
      for (const std::string& name : names) {
        const bool locked = std::binary_search(result.locked.begin(), result.locked.end(), name);
        context.out << action << name << (locked ? " (locked)\n" : "\n");
      }
    };
    print("set     ", result.set);
    print("delete  ", result.deleted);
    print("skip    ", result.skipped);
  }

  void print_summary(Context& context, const KvRollbackResult& result, const std::string& key) const {
    const bool complete = result.skipped.empty() && result.oldest_index == 0;
    const char* const done = complete ? "Success! Rolled back " : "Partially rolled back ";
    context.out << (dry_run_ ? "Dry run: would roll back " : done) << key << " to index " << result.to << ": "
                << result.set.size() << " set, " << result.deleted.size() << " deleted";
    if (!result.skipped.empty()) context.out << ", " << result.skipped.size() << " skipped";
    if (result.transactions > 0) context.out << ", in " << result.transactions << " transactions";
    context.out << '\n';
    if (result.oldest_index != 0) {
      context.out << "Warning: the history is complete only from index " << result.oldest_index
                  << ". Keys deleted up to then are skipped, and their names are no longer known.";
      if (result.dropped > 0)
        context.out << " The policy dropped " << result.dropped
                    << " values that were replaced at that index.";
      context.out << '\n';
    }
    if (!result.locked.empty() && !force_ && !partial_)
      context.out << "Locked keys would make this rollback fail: -partial skips them, -force changes them.\n";
  }

  OutputFormat format_;
  std::optional<Index> to_, cas_;
  std::optional<Duration> time_, age_;
  bool dry_run_ = false, force_ = false, partial_ = false, recurse_ = false, split_ = false;
};

class KvPurgeHistory final : public RequestCommand {
 public:
  KvPurgeHistory() : RequestCommand("KEY") {}
  std::string_view usage() const override {
    return "Usage: discoveryd kv purge-history [options] KEY_OR_PREFIX\n"
           "\n"
           "  Permanently drops the earlier versions of a key. Its current value stays.\n";
  }

  void declare(FlagSet& flags) override {
    flags.add({"recurse", "", "Purge all keys with this prefix."}, recurse_);
    RequestCommand::declare(flags);
  }

 private:
  Status execute(Context& context, ApiClient& client, const std::string& key) override {
    const auto done = fetch(client, history_request("DELETE", "versions", key, recurse_));
    if (done.ok())
      context.out << "Success! Purged the history of " << (recurse_ ? "prefix: " : "key: ") << key << '\n';
    return done.status();
  }

  bool recurse_ = false;
};

class HistoryPolicySet final : public RequestCommand {
 public:
  HistoryPolicySet() : RequestCommand("PREFIX") {}
  std::string_view usage() const override {
    return "Usage: discoveryd kv history-policy set [options] PREFIX\n"
           "\n"
           "  Enables history for the keys that start with PREFIX (\"/\" for all), or changes the\n"
           "  given limits of its policy. Any token that can read a key can read its old values.\n"
           "\n"
           "      $ discoveryd kv history-policy set -max-versions=20 config/\n";
  }

  void declare(FlagSet& flags) override {
    flags.add({"max-age", "duration", "How long a replaced version is kept. Default: 720h."}, max_age_);
    add_optional_number(
        flags,
        {"max-bytes", "number", "Bytes of history to keep for the whole prefix. Default: 67108864 (64 MiB)."},
        max_bytes_);
    add_optional_number(
        flags, {"max-versions", "number", "Number of earlier versions to keep per key. Default: 10."},
        max_versions_);
    RequestCommand::declare(flags);
  }

 private:
  Status execute(Context& context, ApiClient& client, const std::string& prefix) override {
    // Resetting an omitted limit to its default could drop versions.
    const auto existing = fetch<model::HistoryPolicies>(client, {.path = "/v1/kv-history/policies"});
    KvHistoryPolicy policy{history_key(prefix)};
    if (!existing.ok()) return existing.status();
    for (const KvHistoryUsage& usage : *existing) {
      if (usage.policy.prefix == policy.prefix) policy = usage.policy;
    }
    policy.max_versions = max_versions_.value_or(policy.max_versions);
    policy.max_bytes = max_bytes_.value_or(policy.max_bytes);
    if (!max_age_.empty()) {
      const auto age = base::parse_go_duration(max_age_);
      if (!age.ok()) return invalid_argument("Invalid -max-age: " + age.status().message());
      policy.max_age = *age;
    }
    ApiRequest request = history_request("PUT", "policy", prefix);
    request.body = codec::to_json(policy);
    const auto done = fetch(client, request);
    if (done.ok()) context.out << "Success! Keeping history for prefix: " << prefix << '\n';
    return done.status();
  }

  std::string max_age_;
  std::optional<std::uint64_t> max_bytes_, max_versions_;
};

class HistoryPolicyDelete final : public RequestCommand {
 public:
  HistoryPolicyDelete() : RequestCommand("PREFIX") {}
  std::string_view usage() const override {
    return "Usage: discoveryd kv history-policy delete [options] PREFIX\n"
           "\n"
           "  Disables history for a prefix and permanently drops its earlier versions.\n";
  }

 private:
  Status execute(Context& context, ApiClient& client, const std::string& prefix) override {
    const auto done = fetch(client, history_request("DELETE", "policy", prefix));
    if (done.ok()) context.out << "Success! Deleted the policy and history of prefix: " << prefix << '\n';
    return done.status();
  }
};

class HistoryPolicyList final : public RequestCommand {
 public:
  HistoryPolicyList() : RequestCommand("") {}
  std::string_view usage() const override {
    return "Usage: discoveryd kv history-policy list [options]\n"
           "\n"
           "  Lists the prefixes that have history, with their limits and usage.\n";
  }

  void declare(FlagSet& flags) override {
    format_.declare(flags);
    RequestCommand::declare(flags);
  }

 private:
  Status execute(Context& context, ApiClient& client, const std::string& /*argument*/) override {
    std::string json;
    const auto policies = fetch<model::HistoryPolicies>(client, {.path = "/v1/kv-history/policies"}, &json);
    if (!policies.ok()) return policies.status();
    if (format_.is_json()) return print_answer(context, json);
    std::vector<std::vector<std::string>> rows{
        {"Prefix", "MaxVersions", "MaxAge", "MaxBytes", "Versions", "Bytes", "OldestIndex"}};
    for (const auto& [policy, versions, bytes, oldest_index] : *policies) {
      rows.push_back({policy.prefix.empty() ? "/" : policy.prefix, std::to_string(policy.max_versions),
                      base::format_go_duration(policy.max_age), std::to_string(policy.max_bytes),
                      std::to_string(versions), std::to_string(bytes), std::to_string(oldest_index)});
    }
    context.out << columns(rows) << '\n';
    return {};
  }

  OutputFormat format_;
};

}  // namespace

std::unique_ptr<Command> make_kv_history() { return std::make_unique<KvHistory>(); }
std::unique_ptr<Command> make_kv_history_policy_delete() { return std::make_unique<HistoryPolicyDelete>(); }
std::unique_ptr<Command> make_kv_history_policy_list() { return std::make_unique<HistoryPolicyList>(); }
std::unique_ptr<Command> make_kv_history_policy_set() { return std::make_unique<HistoryPolicySet>(); }
std::unique_ptr<Command> make_kv_purge_history() { return std::make_unique<KvPurgeHistory>(); }
std::unique_ptr<Command> make_kv_rollback() { return std::make_unique<KvRollbackCommand>(); }

}  // namespace discovery::cli
