#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "daemon/cli/commands.h"
#include "daemon/cli/data_source.h"
#include "daemon/cli/http_options.h"
#include "daemon/cli/output.h"
#include "daemon/cli/reply.h"
#include "daemon/cli/review.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/hcl/diagnostics.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/model/config/config_entry.h"

namespace discovery::cli {
namespace {

/// An entry in a file, or from standard input if `path` is "-".
struct EntryText {
  std::string json;
  std::string kind;
  std::string name;
  model::Review review{};
  std::string label() const { return kind + "/" + name; }
};

/// A second Kind or Name starts another entry, whose fields would be mixed into the first one's.
Status check_single_entry(const hcl::Value& entry, const std::vector<hcl::Override>& overrides) {
  for (const std::string_view key : {"Kind", "Name"}) {
    bool seen = false;
    for (const hcl::Member& member : *entry.as_object()) {
      if (!base::equal_ignoring_case(member.key, key)) continue;
      const bool overridden = std::any_of(overrides.begin(), overrides.end(), [&](const hcl::Override& lost) {
        return lost.key == member.key && lost.line == member.value.line();
      });
      if (std::exchange(seen, true) || overridden) {
        return invalid_argument("line " + std::to_string(member.value.line()) + ": " + std::string(key) +
                                " is set twice; put each config entry in a file of its own");
      }
    }
  }
  return {};
}

Result<EntryText> load_entry(const std::string& path, Context& context) {
  const Result<std::string> data = path == "-" ? load_data(path, context.in) : read_file(path);
  if (!data.ok()) return invalid_argument("Failed to load data: " + std::string(data.status().message()));
  const std::string source = path == "-" ? source_name(path) : path;
  const auto failed = [&](const Status& cause, const hcl::Diagnosis& found = {}) {
    return invalid_argument("Failed to decode config entry input: " + cause.message() + "\n    where: " +
                            source + (found.line == 0 ? "" : ":" + std::to_string(found.line)) +
                            (found.hint.empty() ? "" : "\n    to do: " + found.hint));
  };
  std::vector<hcl::Override> overrides;
  const Result<hcl::Value> value = hcl::parse_hcl(*data, &overrides);
  if (!value.ok()) return failed(value.status(), hcl::diagnose(*data, hcl::syntax_of(*data), value.status()));
  if (const Status status = check_single_entry(*value, overrides); !status.ok()) return failed(status);
  for (const hcl::Override& lost : overrides) warn(context, lost.describe(source));
  EntryText text{hcl::to_json(*value), {}, {}};
  auto tree = codec::parse_json(text.json);
  if (!tree.ok()) return failed(tree.status());
  const Result<model::ConfigEntry> entry = model::read_config_entry(tree->root());
  if (!entry.ok()) return failed(entry.status());
  text.kind = entry->kind->name;
  text.name = entry->name;
  text.review = model::review(*entry);
  return text;
}

/// With `-cas` something happens only if the entry is as it was when its index was looked at.
struct CasFlags {
  bool cas = false;
  std::uint64_t index = 0;

  void declare(FlagSet& flags) {
    flags.add({"cas", "", "Check-and-set: proceed only if the entry's ModifyIndex equals -modify-index."},
              cas);
    flags.add({"modify-index", "number",
               "The ModifyIndex that \"config read\" shows; 0 means that the entry must not exist."},
              index);
  }
  Query query() const { return cas ? Query{{"cas", std::to_string(index)}} : Query(); }
};

/// The flags that name an entry.
struct EntryFlags {
  std::string kind, name;

  void declare(FlagSet& flags) {
    flags.add({"kind", "kind", "Kind of the entry, such as service-defaults."}, kind);
    flags.add({"name", "name", "Name of the entry."}, name);
  }
  /// What is missing; null if nothing is.
  const char* missing() const {
    if (kind.empty()) return "Must specify the -kind parameter";
    return name.empty() ? "Must specify the -name parameter" : nullptr;
  }
};

std::string entry_path(const std::string& kind, const std::string& name) {
  return "/v1/config/" + escape_path(kind) + "/" + escape_path(name);
}

class ConfigRead final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd config read [options] -kind KIND -name NAME\n"
           "\n"
           "  Prints a config entry as JSON, in either format.\n"
           "\n"
           "      $ discoveryd config read -kind proxy-defaults -name global\n";
  }

  void declare(FlagSet& flags) override {
    entry_.declare(flags);
    format_.declare(flags);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (!args.empty()) return fail_too_many(context, "0", args.size());
    if (const char* const missing = entry_.missing()) return fail(context, missing);
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    const std::string failed = "Error reading config entry " + entry_.kind + "/" + entry_.name + ": ";
    const Result<std::string> body = client->call({.path = entry_path(entry_.kind, entry_.name)});
    if (!body.ok()) return fail(context, failed, body.status());
    Result<rapidjson::Document> entry = parse_reply(*body);
    if (!entry.ok()) return fail(context, failed, entry.status());
    if (entry->IsObject()) entry->RemoveMember("Hash");  // what is printed can be written again
    return print_json(context, *entry);
  }

 private:
  HttpOptions http_;
  OutputFormat format_;
  EntryFlags entry_;
};

class ConfigList final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd config list [options] -kind KIND\n"
           "\n"
           "  Lists the names of all config entries of a kind; with -format=json, the whole entries.\n";
  }

  void declare(FlagSet& flags) override {
    flags.add({"kind", "kind", "Kind of the entries, such as service-defaults."}, kind_);
    flags.add({"filter", "expression", "Filter expression."}, filter_);
    format_.declare(flags);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (!args.empty()) return fail_too_many(context, "0", args.size());
    if (kind_.empty()) return fail(context, "Must specify the -kind parameter");
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    ApiRequest request{.path = "/v1/config/" + escape_path(kind_)};
    if (!filter_.empty()) request.query = {{"filter", filter_}};
    const std::string failed = "Error listing config entries for kind " + base::go_quote(kind_) + ": ";
    const Result<std::string> body = client->call(request);
    if (!body.ok()) return fail(context, failed, body.status());
    const Result<rapidjson::Document> entries = parse_reply(*body);
    if (!entries.ok()) return fail(context, failed, entries.status());
    if (format_.is_json()) return print_json_list(context, &*entries);
    if (!entries->IsArray()) return kExitSuccess;
    for (const rapidjson::Value& entry : entries->GetArray()) {
      const std::string name = text_of(entry, "Name");
      context.out << (name.empty() ? text_of(entry, "Kind") : name) << '\n';  // there is one mesh only
    }
    return kExitSuccess;
  }

 private:
  HttpOptions http_;
  OutputFormat format_;
  std::string kind_, filter_;
};

class ConfigWrite final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd config write [options] FILE\n"
           "\n"
           "  Creates or updates a config entry from an HCL or JSON file; \"-\" is standard input.\n"
           "\n"
           "      $ discoveryd config write web-defaults.hcl\n";
  }

  void declare(FlagSet& flags) override {
    cas_.declare(flags);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (args.size() != 1) {
      return fail(context,
                  "Must provide exactly one positional argument to specify the config entry to write");
    }
    const Result<EntryText> entry = load_entry(args[0], context);
    if (!entry.ok()) return fail(context, entry.status().message());
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    const Result<std::string> body = client->call({.method = "PUT",
                                                   .path = "/v1/config",
                                                   .query = cas_.query(),
                                                   .body = entry->json,
                                                   .content_type = "application/json"});
    if (!body.ok())
      return fail(context, "Error writing config entry " + entry->label() + ": ", body.status());
    if (base::trim(*body) != "true") return fail(context, "Config entry not updated: " + entry->label());
    context.out << "Config entry written: " << entry->label() << '\n';
    print_review(context, *client, entry->review);
    return kExitSuccess;
  }

 private:
  HttpOptions http_;
  CasFlags cas_;
};

class ConfigDelete final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd config delete [options] (-kind KIND -name NAME | -filename FILE)\n"
           "\n"
           "  Deletes the config entry that the flags name, or that a file defines.\n"
           "\n"
           "      $ discoveryd config delete -kind service-defaults -name web\n";
  }

  void declare(FlagSet& flags) override {
    entry_.declare(flags);
    cas_.declare(flags);
    flags.add({"filename", "file", "File that defines the entry, instead of -kind and -name."}, file_);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (!args.empty()) return fail_too_many(context, "0", args.size());
    if (const char* const wrong = check_flags()) return fail(context, wrong);
    if (!file_.empty()) {
      const Result<EntryText> entry = load_entry(file_, context);
      if (!entry.ok()) return fail(context, entry.status().message());
      entry_ = {entry->kind, entry->name};
    }
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    const std::string label = entry_.kind + "/" + entry_.name;
    const Result<std::string> body = client->call(
        {.method = "DELETE", .path = entry_path(entry_.kind, entry_.name), .query = cas_.query()});
    if (!body.ok()) return fail(context, "Error deleting config entry " + label + ": ", body.status());
    if (base::trim(*body) == "false") return fail(context, "Config entry not deleted: " + label);
    context.out << "Config entry deleted: " << label << '\n';
    return kExitSuccess;
  }

 private:
  const char* check_flags() const {
    const bool named = !entry_.kind.empty() || !entry_.name.empty();
    if (!file_.empty() && named) return "filename can't be used with kind or name";
    if (file_.empty() && !named) return "Must specify the -kind or -filename parameter";
    if (file_.empty() && entry_.missing() != nullptr) return entry_.missing();
    if (cas_.cas && cas_.index == 0) return "Must specify a -modify-index greater than 0 with -cas";
    if (!cas_.cas && cas_.index != 0) return "Cannot specify -modify-index without -cas";
    return nullptr;
  }

  HttpOptions http_;
  EntryFlags entry_;
  CasFlags cas_;
  std::string file_;
};

}  // namespace

std::unique_ptr<Command> make_config_delete() { return std::make_unique<ConfigDelete>(); }
std::unique_ptr<Command> make_config_list() { return std::make_unique<ConfigList>(); }
std::unique_ptr<Command> make_config_read() { return std::make_unique<ConfigRead>(); }
std::unique_ptr<Command> make_config_write() { return std::make_unique<ConfigWrite>(); }

}  // namespace discovery::cli
