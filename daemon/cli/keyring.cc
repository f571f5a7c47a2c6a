#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "daemon/cli/commands.h"
#include "daemon/cli/http_options.h"
#include "daemon/cli/output.h"
#include "daemon/cli/reply.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/foundation/env/random.h"

namespace discovery::cli {
namespace {

class Keygen final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd keygen\n"
           "\n"
           "  Prints a new key for -encrypt: 32 random bytes in base64.\n";
  }

  void declare(FlagSet&) override {}

  int run(Context& context, const std::vector<std::string>& args) override {
    if (!args.empty()) return fail_too_many(context, "0", args.size());
    context.out << new_gossip_key() << '\n';
    return kExitSuccess;
  }
};

class Keyring final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd keyring [options]\n"
           "\n"
           "  Lists and changes the gossip encryption keys on all members of all pools. To rotate,\n"
           "  install the new key, use it, and then remove the old one:\n"
           "\n"
           "      $ discoveryd keyring -install=KEY && discoveryd keyring -use=KEY\n";
  }

  void declare(FlagSet& flags) override {
    flags.add({"install", "key", "Install a key on all members."}, install_);
    flags.add({"list", "", "List the keys, and how many members have each."}, list_);
    flags.add({"list-primary", "", "List the primary keys, which members encrypt with."}, list_primary_);
    flags.add({"local-only", "", "Query only the local datacenter; needs -list."}, local_only_);
    flags.add(
        {"relay-factor", "number", "Also relay responses through this many members, at most 5. Default: 0."},
        relay_factor_);
    flags.add({"remove", "key", "Remove a non-primary key from all members."}, remove_);
    flags.add({"use", "key", "Make this the primary key. It must be installed on all members."}, use_);
    format_.declare(flags);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (!args.empty()) return fail_too_many(context, "0", args.size());
    struct Change {
      std::string_view method;
      const std::string& key;
      std::string_view announcement;
    };
    const Change changes[] = {{"POST", install_, "Installing new gossip encryption key..."},
                              {"PUT", use_, "Changing primary gossip encryption key..."},
                              {"DELETE", remove_, "Removing gossip encryption key..."}};
    int count = (list_ ? 1 : 0) + (list_primary_ ? 1 : 0);
    const Change* wanted = nullptr;
    for (const Change& change : changes) {
      if (change.key.empty()) continue;
      ++count;
      wanted = &change;
    }
    if (count == 0) return fail_with_help(context, *this);
    if (count > 1) return fail(context, "Only a single action is allowed");
    if (format_.is_json() && wanted != nullptr)
      return fail(context, "-format=json applies only to -list and -list-primary");
    constexpr int kMaxRelays = 5;
    if (relay_factor_ < 0 || relay_factor_ > kMaxRelays)
      return fail(context, "Error parsing relay factor: Relay factor must be in range: [0, 5]");
    if (local_only_ && !list_)
      return fail(context, "Error validating local-only: local-only can only be set for list requests");
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());

    ApiRequest request{.path = "/v1/operator/keyring"};
    if (relay_factor_ > 0) request.query.emplace_back("relay-factor", std::to_string(relay_factor_));
    if (local_only_) request.query.emplace_back("local-only", "true");
    if (wanted == nullptr) return list(context, *client, request);
    request.method = wanted->method;
    codec::JsonWriter writer(request.body);
    writer.begin_object();
    writer.field("Key", wanted->key);
    writer.end_object();
    context.out << "==> " << wanted->announcement << '\n';
    const Result<std::string> done = client->call(request);
    return done.ok() ? kExitSuccess : fail(context, "error: ", done.status());
  }

 private:
  int list(Context& context, ApiClient& client, const ApiRequest& request) const {
    if (!format_.is_json())
      context.out << "==> Gathering installed " << (list_ ? "" : "primary ") << "encryption keys...\n";
    const Result<std::string> body = client.call(request);
    if (!body.ok()) return fail(context, "error: ", body.status());
    const Result<rapidjson::Document> reply = parse_reply(*body);
    if (!reply.ok()) return fail(context, "error: ", reply.status());
    if (format_.is_json()) return print_json_list(context, &*reply);
    if (!reply->IsArray()) return kExitSuccess;
    for (const rapidjson::Value& pool : reply->GetArray()) print(context, pool);
    return kExitSuccess;
  }

  void print(Context& context, const rapidjson::Value& pool) const {
    const rapidjson::Value* const wan = find_member(pool, "WAN");
    const bool is_wan = wan != nullptr && wan->IsTrue();
    context.out << '\n' << (is_wan ? "WAN" : text_of(pool, "Datacenter") + " (LAN)") << ":\n";
    for (const auto& [member, message] : pairs_of(pool, "Messages"))
      context.out << "  ===> " << member << ": " << message << '\n';
    const rapidjson::Value* const keys = find_member(pool, list_ ? "Keys" : "PrimaryKeys");
    if (keys == nullptr || !keys->IsObject()) return;
    for (const auto& key : keys->GetObject()) {
      context.out << "  " << key.name.GetString() << " [" << number_of(*keys, key.name.GetString()) << '/'
                  << number_of(pool, "NumNodes") << "]\n";
    }
  }

  HttpOptions http_;
  OutputFormat format_;
  std::string install_, use_, remove_;
  bool list_ = false, list_primary_ = false, local_only_ = false;
  int relay_factor_ = 0;
};

}  // namespace

std::unique_ptr<Command> make_keygen() { return std::make_unique<Keygen>(); }
std::unique_ptr<Command> make_keyring() { return std::make_unique<Keyring>(); }

std::string new_gossip_key() {
  constexpr std::size_t kKeyBytes = 32;
  env::SystemRandom random;
  std::string key(kKeyBytes, '\0');
  for (char& byte : key) byte = static_cast<char>(random.next() & 0xFFU);
  return base::encode_base64(key);
}

}  // namespace discovery::cli
