#include "lib/model/mesh/vault_config.h"

#include <algorithm>
#include <array>
#include <utility>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"

namespace discovery::model {
namespace {

constexpr auto kVaultSettings = std::to_array<std::string_view>({"Address",
                                                                 "AuthMethod",
                                                                 "CAFile",
                                                                 "CAPath",
                                                                 "CSRMaxConcurrent",
                                                                 "CSRMaxPerSecond",
                                                                 "CertFile",
                                                                 "IntermediateCertTTL",
                                                                 "IntermediatePKINamespace",
                                                                 "IntermediatePKIPath",
                                                                 "KeyFile",
                                                                 "LeafCertTTL",
                                                                 "Namespace",
                                                                 "PrivateKeyBits",
                                                                 "PrivateKeyType",
                                                                 "RootCertTTL",
                                                                 "RootPKINamespace",
                                                                 "RootPKIPath",
                                                                 "TLSServerName",
                                                                 "TLSSkipVerify",
                                                                 "Token"});

bool spells_setting(std::string key, std::string_view name) {
  std::erase(key, '_');
  return base::equal_ignoring_case(key, name);
}

/// Typed access to an object. The first error is kept in `status`.
class VaultSettings {
 public:
  VaultSettings(const hcl::Value* object, Status& status) : object_(object), status_(status) {}

  const hcl::Value::Object* members() const { return object_ == nullptr ? nullptr : object_->as_object(); }

  void fail(std::string why) const {
    if (status_.ok()) status_ = invalid_argument(std::move(why));
  }

  std::string text(std::string_view name) const {
    const hcl::Value* const value = find(name);
    if (value == nullptr) return {};
    if (const std::string* text = value->as_string()) return *text;
    if (const std::int64_t* number = value->as_int()) return std::to_string(*number);
    fail_type(name, "a string");
    return {};
  }

  /// A value that is sent in an HTTP header.
  std::string header(std::string_view name) const {
    std::string value(base::trim(text(name)));
    if (std::any_of(value.begin(), value.end(), [](char c) { return c <= ' ' || c > '~'; }))
      fail_type(name, "printable ASCII without spaces");
    return value;
  }

  bool flag(std::string_view name) const {
    const hcl::Value* const value = find(name);
    if (value != nullptr && value->as_bool() != nullptr) return *value->as_bool();
    const std::string word = base::to_lower(text(name));
    if (word == "1" || word == "t" || word == "true") return true;
    if (!word.empty() && word != "0" && word != "f" && word != "false") fail_type(name, "true or false");
    return false;
  }

  std::string path(std::string_view name) const {
    std::string encoded;
    const std::string whole = text(name);
    for (const std::string_view segment : base::split(whole, '/')) {
      if (segment == "." || segment == "..") fail_type(name, "a path without . or .. in it");
      if (!segment.empty()) encoded += (encoded.empty() ? "" : "/") + base::percent_encode(segment);
    }
    return encoded;
  }

  /// Consul stores an HCL block as a list of one object.
  VaultSettings object(std::string_view name) const {
    const hcl::Value* value = find(name);
    if (value != nullptr && value->as_list() != nullptr && value->as_list()->size() == 1)
      value = &value->as_list()->front();
    if (value != nullptr && value->as_object() == nullptr) fail_type(name, "an object");
    return {value, status_};
  }

 private:
  const hcl::Value* find(std::string_view name) const {
    if (members() == nullptr) return nullptr;
    const hcl::Value* found = object_->find(name);
    for (const hcl::Member& member : *members()) {
      if (found == nullptr && spells_setting(member.key, name)) found = &member.value;
    }
    return found == nullptr || found->is_null() ? nullptr : found;
  }

  void fail_type(std::string_view name, std::string_view expected) const {
    fail("error decoding config: " + std::string(name) + " must be " + std::string(expected));
  }

  const hcl::Value* object_;
  Status& status_;
};

VaultLogin read_vault_login(const VaultSettings& method) {
  const std::string type = method.text("Type");
  const std::string mount = method.path("MountPath");
  const VaultSettings params = method.object("Params");
  const auto required = [&](std::string_view name) {
    std::string value = params.text(name);
    if (base::trim(value).empty())
      params.fail("the Vault auth method " + type + " is missing the parameter '" + std::string(name) + "'");
    return value;
  };
  VaultLogin login{"auth/" + (mount.empty() ? type : mount) + "/login", {}, {}};
  if (params.members() != nullptr) login.parameters = *params.members();
  if (type == "approle") {
    if (!params.text("role_id").empty() || !params.text("secret_id").empty()) return login;
    login.parameters.clear();
    login.files.push_back({"role_id", required("role_id_file_path")});
    if (std::string path = params.text("secret_id_file_path"); !base::trim(path).empty())
      login.files.push_back({"secret_id", std::move(path), true});
  } else if (type == "kubernetes" || type == "jwt") {
    std::string role = required("role");
    if (!params.text("jwt").empty()) return login;
    login.parameters = {{"role", hcl::Value(std::move(role))}};
    std::string path = type == "jwt" ? required("path") : params.text("token_path");
    if (base::trim(path).empty()) path = "/var/run/secrets/kubernetes.io/serviceaccount/token";
    login.files.push_back({"jwt", std::move(path)});
  } else if (type == "userpass" || type == "ldap" || type == "okta" || type == "radius") {
    login.path += "/" + base::percent_encode(required("username"));
  } else if (type != "cert" && type != "github") {
    method.fail("the Vault auth method " + base::go_quote(type) +
                " is not supported; use Token, or approle, kubernetes, jwt, cert, userpass, ldap, okta, "
                "radius or github");
  }
  return login;
}

Status check_vault_config(const VaultConfig& config) {
  if (config.token.empty() && !config.login)
    return invalid_argument("must provide a Vault token or configure a Vault auth method");
  if (!config.token.empty() && config.login)
    return invalid_argument("only one of Vault token or Vault auth method can be provided, but not both");
  if (config.root.path.empty()) return invalid_argument("must provide a valid path to a root PKI backend");
  if (config.intermediate.path.empty())
    return invalid_argument("must provide a valid path for the intermediate PKI backend");
  if (config.root == config.intermediate)
    return invalid_argument("Vault's RootPKIPath and IntermediatePKIPath must differ");
  if (!config.address.starts_with("http://") && !config.address.starts_with("https://"))
    return invalid_argument("Vault's Address must be a URL that begins with http:// or https://");
  if (config.cert_file.empty() != config.key_file.empty())
    return invalid_argument("a client certificate for Vault needs both CertFile and KeyFile");
  return {};
}

}  // namespace

codec::Opaque respell_vault_config(const codec::Opaque& config) {
  auto parsed = hcl::parse_json(config.json);
  if (!parsed.ok() || parsed->as_object() == nullptr) return config;
  hcl::Value::Object& members = *parsed->as_object();
  for (const std::string_view name : kVaultSettings) {
    const auto spells = [&](const hcl::Member& member) { return spells_setting(member.key, name); };
    // Of two spellings, the one of agent files overrides a default, which is spelled as in the API.
    auto chosen = members.end();
    for (auto member = members.begin(); member != members.end(); ++member) {
      if (spells(*member) && (chosen == members.end() || member->key != name)) chosen = member;
    }
    if (chosen == members.end()) continue;
    hcl::Value value = std::move(chosen->value);
    std::erase_if(members, spells);
    members.push_back({std::string(name), std::move(value)});
  }
  return canonical_config(*parsed);
}

Result<VaultConfig> read_vault_config(const codec::Opaque& config) {
  const auto parsed = hcl::parse_json(config.json);
  Status status;
  const VaultSettings settings(parsed.ok() ? &*parsed : nullptr, status);
  VaultConfig vault;
  vault.address = base::trim(settings.text("Address"));
  while (vault.address.ends_with('/')) vault.address.pop_back();
  vault.token = settings.header("Token");
  if (const VaultSettings method = settings.object("AuthMethod"); method.members() != nullptr)
    vault.login = read_vault_login(method);
  vault.vault_namespace = settings.header("Namespace");
  vault.root = {settings.path("RootPKIPath"), settings.header("RootPKINamespace")};
  vault.intermediate = {settings.path("IntermediatePKIPath"), settings.header("IntermediatePKINamespace")};
  for (VaultMount* const mount : {&vault.root, &vault.intermediate}) {
    if (mount->vault_namespace.empty()) mount->vault_namespace = vault.vault_namespace;
    while (mount->vault_namespace.ends_with('/')) mount->vault_namespace.pop_back();
  }
  vault.ca_file = settings.text("CAFile");
  vault.ca_path = settings.text("CAPath");
  vault.cert_file = settings.text("CertFile");
  vault.key_file = settings.text("KeyFile");
  vault.tls_server_name = settings.header("TLSServerName");
  vault.tls_skip_verify = settings.flag("TLSSkipVerify");
  if (status.ok()) status = check_vault_config(vault);
  if (!status.ok()) return status;
  Result<CaRules> rules = check_ca_rules(config);
  if (!rules.ok()) return rules.status();
  vault.rules = *std::move(rules);
  return vault;
}

bool is_vault_setting(const std::string& name) {
  return base::equal_ignoring_case(name, "SkipValidate") ||
         std::any_of(kVaultSettings.begin(), kVaultSettings.end(),
                     [&](std::string_view known) { return spells_setting(name, known); });
}

}  // namespace discovery::model
