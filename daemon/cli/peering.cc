#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "daemon/cli/commands.h"
#include "daemon/cli/format.h"
#include "daemon/cli/http_options.h"
#include "daemon/cli/output.h"
#include "daemon/cli/reply.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_writer.h"

namespace discovery::cli {
namespace {

/// A command about one other cluster, or all.
class PeeringCommand : public Command {
 public:
  void declare(FlagSet& flags) override {
    declare_own(flags);
    http_.declare(flags);
  }
  int run(Context& context, const std::vector<std::string>& args) final {
    if (!args.empty()) return fail_too_many(context, "0", args.size());
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    return run(context, *client);
  }

 protected:
  virtual void declare_own(FlagSet& flags) = 0;
  virtual int run(Context& context, ApiClient& client) = 0;

  void declare_name(FlagSet& flags) {
    flags.add({"name", "name", "Local name of the peer. Required."}, name_);
  }
  void declare_format(FlagSet& flags) { format_.declare(flags); }
  static int fail_without(Context& context, std::string_view flag) {
    return fail(context, "Missing the required -" + std::string(flag) + " flag");
  }
  std::string path() const { return "/v1/peering/" + escape_path(name_); }
  bool wants_json() const { return format_.is_json(); }

  std::string name_;

 private:
  HttpOptions http_;
  OutputFormat format_;
};

std::size_t count_of(const rapidjson::Value& peering, const char* services) {
  const rapidjson::Value* const stream = find_member(peering, "StreamStatus");
  const rapidjson::Value* const list = stream == nullptr ? nullptr : find_member(*stream, services);
  return list == nullptr ? 0 : texts_in(*list).size();
}

/// A time of the stream status, as Go prints one.
std::string stream_time(const rapidjson::Value& peering, const char* member) {
  const rapidjson::Value* const stream = find_member(peering, "StreamStatus");
  std::string time = stream == nullptr ? std::string() : text_of(*stream, member);
  if (time.empty()) return "<nil>";
  std::replace(time.begin(), time.end(), 'T', ' ');
  if (time.ends_with('Z')) time.replace(time.size() - 1, 1, " +0000 UTC");
  return time;
}

std::vector<std::string> meta_of(const rapidjson::Value& peering) {
  std::vector<std::string> pairs;
  for (const auto& [key, value] : pairs_of(peering, "Meta")) pairs.push_back(key + "=" + value);
  return pairs;
}

class PeeringGenerateToken final : public PeeringCommand {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd peering generate-token [options] -name NAME\n"
           "\n"
           "  Generates a single-use token with which another cluster can establish a peering.\n"
           "  Invalidates any unused earlier token.\n";
  }

 private:
  void declare_own(FlagSet& flags) override {
    declare_name(flags);
    declare_format(flags);
    flags.add({"meta", "key=value", "Metadata of the peering. Repeatable."}, meta_);
    flags.add({"server-external-addresses", "addresses",
               "Addresses for the peer to dial, comma-separated. Default: the servers."},
              addresses_);
  }

  int run(Context& context, ApiClient& client) override {
    if (name_.empty()) return fail_without(context, "name");
    ApiRequest request{.method = "POST", .path = "/v1/peering/token"};
    codec::JsonWriter writer(request.body);
    writer.begin_object();
    writer.field("PeerName", name_);
    writer.field("Meta", meta_, {.omit_empty = true});
    if (!addresses_.empty()) {
      writer.key("ServerExternalAddresses");
      writer.begin_array();
      for (const std::string_view address : base::split(addresses_, ',')) {
        writer.element();
        writer.string(address);
      }
      writer.end_array();
    }
    writer.end_object();
    const Result<std::string> body = client.call(request);
    if (!body.ok()) return fail(context, "Error generating peering token for " + name_ + ": ", body.status());
    const Result<rapidjson::Document> reply = parse_reply(*body);
    if (!reply.ok())
      return fail(context, "Error generating peering token for " + name_ + ": ", reply.status());
    context.out << (wants_json() ? to_text(*reply) : text_of(*reply, "PeeringToken")) << '\n';
    return kExitSuccess;
  }

  KeyValues meta_;
  std::string addresses_;
};

class PeeringEstablish final : public PeeringCommand {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd peering establish [options] -name NAME -peering-token TOKEN\n"
           "\n"
           "  Establishes a peering with the cluster that generated the token.\n";
  }

 private:
  void declare_own(FlagSet& flags) override {
    declare_name(flags);
    flags.add({"meta", "key=value", "Metadata of the peering. Repeatable."}, meta_);
    flags.add({"peering-token", "token", "Token generated by the peer. Required."}, token_);
  }

  int run(Context& context, ApiClient& client) override {
    if (name_.empty()) return fail_without(context, "name");
    if (token_.empty()) return fail_without(context, "peering-token");
    ApiRequest request{.method = "POST", .path = "/v1/peering/establish"};
    codec::JsonWriter writer(request.body);
    writer.begin_object();
    writer.field("PeerName", name_);
    writer.field("PeeringToken", token_);
    writer.field("Meta", meta_, {.omit_empty = true});
    writer.end_object();
    const Result<std::string> done = client.call(request);
    if (!done.ok()) return fail(context, "Error establishing peering for " + name_ + ": ", done.status());
    context.out << "Successfully established peering connection with " << name_ << '\n';
    return kExitSuccess;
  }

  KeyValues meta_;
  std::string token_;
};

class PeeringRead final : public PeeringCommand {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd peering read [options] -name NAME\n"
           "\n"
           "  Shows the details of a peering.\n";
  }

 private:
  void declare_own(FlagSet& flags) override {
    declare_name(flags);
    declare_format(flags);
  }

  int run(Context& context, ApiClient& client) override {
    if (name_.empty()) return fail_without(context, "name");
    const Result<ApiResponse> response = client.send({.path = path()});
    if (!response.ok()) return fail(context, "Error reading peering: ", response.status());
    if (response->status == kNotFound) return fail(context, "No peering with name " + name_ + " found.");
    if (response->status != kOk)
      return fail(context, "Error reading peering: ", unexpected_response(*response));
    const Result<rapidjson::Document> peering = parse_reply(response->body);
    if (!peering.ok()) return fail(context, "Error reading peering: ", peering.status());
    if (wants_json()) {
      context.out << to_text(*peering) << '\n';
    } else {
      print(context, *peering);
    }
    return kExitSuccess;
  }

  static void print(Context& context, const rapidjson::Value& peering) {
    context.out << "Name:         " << text_of(peering, "Name") << '\n'
                << "ID:           " << text_of(peering, "ID") << '\n';
    const std::string deleted_at = text_of(peering, "DeletedAt");
    if (!deleted_at.empty()) context.out << "DeletedAt:    " << deleted_at << '\n';
    context.out << "State:        " << text_of(peering, "State") << '\n';
    const std::vector<std::string> meta = meta_of(peering);
    if (!meta.empty()) context.out << "Meta:\n";
    for (const std::string& pair : meta) context.out << "    " << pair << '\n';
    const rapidjson::Value* const certificates = find_member(peering, "PeerCAPems");
    context.out << "\nPeer ID:               " << text_of(peering, "PeerID")
                << "\nPeer Server Name:      " << text_of(peering, "PeerServerName")
                << "\nPeer CA Pems:          "
                << (certificates == nullptr ? 0 : texts_in(*certificates).size()) << '\n';
    if (const rapidjson::Value* addresses = find_member(peering, "PeerServerAddresses")) {
      context.out << "Peer Server Addresses:\n    " << join(texts_in(*addresses), "    ");
    }
    context.out << "\nImported Services: " << count_of(peering, "ImportedServices")
                << "\nExported Services: " << count_of(peering, "ExportedServices")
                << "\n\nLast Heartbeat:    " << stream_time(peering, "LastHeartbeat")
                << "\nLast Send:         " << stream_time(peering, "LastSend")
                << "\nLast Receive:      " << stream_time(peering, "LastReceive")
                << "\n\nCreate Index: " << number_of(peering, "CreateIndex")
                << "\nModify Index: " << number_of(peering, "ModifyIndex") << "\n\n";
  }
};

class PeeringList final : public PeeringCommand {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd peering list [options]\n"
           "\n"
           "  Lists all peerings.\n";
  }

 private:
  void declare_own(FlagSet& flags) override { declare_format(flags); }

  int run(Context& context, ApiClient& client) override {
    const Result<std::string> body = client.call({.path = "/v1/peerings"});
    if (!body.ok()) return fail(context, "Error listing peerings: ", body.status());
    const Result<rapidjson::Document> reply = parse_reply(*body);
    if (!reply.ok()) return fail(context, "Error listing peerings: ", reply.status());
    if (wants_json()) {
      context.out << to_text(*reply) << '\n';
      return kExitSuccess;
    }
    std::vector<std::vector<std::string>> rows{{"Name", "State", "Imported Svcs", "Exported Svcs", "Meta"}};
    if (reply->IsArray()) {
      for (const rapidjson::Value& peering : reply->GetArray()) {
        rows.push_back({text_of(peering, "Name"), text_of(peering, "State"),
                        std::to_string(count_of(peering, "ImportedServices")),
                        std::to_string(count_of(peering, "ExportedServices")), join(meta_of(peering), ",")});
      }
    }
    context.out << (rows.size() == 1 ? "There are no peering connections." : columns(rows)) << '\n';
    return kExitSuccess;
  }
};

class PeeringDelete final : public PeeringCommand {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd peering delete [options] -name NAME\n"
           "\n"
           "  Deletes a peering. Its imported data is removed in the background, and then the peering\n"
           "  itself.\n";
  }

 private:
  void declare_own(FlagSet& flags) override { declare_name(flags); }

  int run(Context& context, ApiClient& client) override {
    if (name_.empty()) return fail_without(context, "name");
    const Result<std::string> done = client.call({.method = "DELETE", .path = path()});
    if (!done.ok()) return fail(context, "Error deleting peering for " + name_ + ": ", done.status());
    context.out << "Successfully submitted peering connection, " << name_ << ", for deletion\n";
    return kExitSuccess;
  }
};

}  // namespace

std::unique_ptr<Command> make_peering_delete() { return std::make_unique<PeeringDelete>(); }
std::unique_ptr<Command> make_peering_establish() { return std::make_unique<PeeringEstablish>(); }
std::unique_ptr<Command> make_peering_generate_token() { return std::make_unique<PeeringGenerateToken>(); }
std::unique_ptr<Command> make_peering_list() { return std::make_unique<PeeringList>(); }
std::unique_ptr<Command> make_peering_read() { return std::make_unique<PeeringRead>(); }

}  // namespace discovery::cli
