#include "lib/cluster/ca/vault_pki.h"

#include <utility>

#include "lib/foundation/base/and_then.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"
#include "lib/net/tls/certificate.h"

namespace discovery::mesh {
namespace {

using base::and_then;
using model::VaultMount;

hcl::Member field(std::string name, hcl::Value::Data value) {
  return {std::move(name), hcl::Value(std::move(value))};
}

hcl::Member ttl_field(std::string name, Duration ttl) {
  return field(std::move(name), std::to_string(std::chrono::ceil<std::chrono::seconds>(ttl).count()) + "s");
}

VaultRequest request_at(const VaultMount& mount, std::string method, const std::string& path,
                        hcl::Value::Object body = {}) {
  return {std::move(method), mount.path + "/" + path, mount.vault_namespace, std::move(body)};
}

/// A read to which 404 is an answer. Vault also gives it for an empty list.
VaultRequest lookup_at(const VaultMount& mount, const std::string& path) {
  VaultRequest request = request_at(mount, "GET", path);
  request.tolerated = {404};
  return request;
}

/// Answers 404 if nothing is mounted there, and with an empty body if the engine has no certificate.
VaultRequest certificate_request(const VaultMount& mount) { return lookup_at(mount, "ca/pem"); }

bool is_unmounted(const VaultReply& reply) { return reply.status == 404; }

VaultRequest mount_request(const VaultMount& mount, const std::string& purpose, hcl::Value::Object config) {
  return {"POST",
          "sys/mounts/" + mount.path,
          mount.vault_namespace,
          {field("type", std::string("pki")), field("description", purpose + " CA of the service mesh"),
           field("config", std::move(config))}};
}

std::string tidy_pem(std::string_view text) {
  text = base::trim(text);
  return text.empty() ? std::string() : std::string(text) + "\n";
}

std::string first_certificate(const std::string& chain) {
  constexpr std::string_view kEnd = "-----END CERTIFICATE-----";
  const std::size_t end = chain.find(kEnd);
  return end == std::string::npos ? chain : tidy_pem(std::string_view(chain).substr(0, end + kEnd.size()));
}

std::string certificate_in(const VaultReply& reply) {
  return is_unmounted(reply) ? "" : tidy_pem(reply.body);
}

/// Describes a certificate that no mesh uses as its intermediate; otherwise empty.
std::string_view describe_unrelated(const std::string& certificate) {
  if (certificate.empty()) return {};
  const Result<tls::CertificateFacts> facts = tls::inspect_certificate(certificate);
  if (!facts.ok()) return "something other than a certificate";
  if (facts->issuer_key_id.empty() || facts->issuer_key_id == facts->key_id) return "a root CA";
  if (facts->uris.size() != 1 || !facts->uris[0].starts_with("spiffe://") ||
      !facts->uris[0].ends_with(".consul"))
    return "a CA that does not belong to a service mesh";
  return {};
}

/// For steps that Vault's policy or version may rule out.
Async<VaultReply> best_effort(Async<VaultReply> step) {
  return Async<VaultReply>::pending([step = std::make_unique<Async<VaultReply>>(std::move(step))](auto done) {
    step->then([done = std::move(done)](const Result<VaultReply>&) mutable { done(VaultReply()); });
  });
}

/// Runs `undo` if `step` fails, and keeps the error of `step`.
template <class T>
Async<T> undone_on_failure(Async<T> step, std::function<Async<VaultReply>()> undo) {
  return Async<T>::pending(
      [step = std::make_unique<Async<T>>(std::move(step)), undo = std::move(undo)](auto done) {
        step->then([undo, done = std::move(done)](Result<T> result) mutable {
          if (result.ok()) return done(std::move(result));
          undo().then([why = result.status(), done = std::move(done)](const auto&) mutable { done(why); });
        });
      });
}

/// The imported issuer that has this key; empty if there is none.
std::string issuer_with_key(const VaultReply& imported, const std::string& key_id) {
  const hcl::Value* const mapping = imported.find("data", "mapping");
  if (mapping == nullptr || mapping->as_object() == nullptr) return {};
  for (const hcl::Member& each : *mapping->as_object()) {
    if (each.value.as_string() != nullptr && *each.value.as_string() == key_id) return each.key;
  }
  return {};
}

}  // namespace

Async<std::string> VaultPki::prepare_intermediate() {
  const VaultMount& mount = config().intermediate;
  return and_then<std::string>(
      client_.send(certificate_request(mount)),
      [this, &mount](const VaultReply& found) -> Async<std::string> {
        const std::string certificate = certificate_in(found);
        if (const std::string_view what = describe_unrelated(certificate); !what.empty())
          return client_.error("IntermediatePKIPath " + base::go_quote(mount.path) + " holds " +
                               std::string(what) + "; choose an unused path");
        const hcl::Value::Object limits{ttl_field("max_lease_ttl", config().rules.intermediate_ttl)};
        Async<VaultReply> mounted =
            is_unmounted(found) ? client_.send(mount_request(mount, "intermediate", limits))
                                : best_effort(client_.send({"POST", "sys/mounts/" + mount.path + "/tune",
                                                            mount.vault_namespace, limits}));
        Async<VaultReply> role = and_then<VaultReply>(std::move(mounted), [this, &mount](const VaultReply&) {
          return client_.send(request_at(
              mount, "POST", "roles/leaf-cert",
              {field("allow_any_name", true), field("allowed_uri_sans", std::string("spiffe://*")),
               field("key_type", std::string("any")), ttl_field("max_ttl", config().rules.leaf_ttl),
               field("no_store", true), field("require_cn", false)}));
        });
        Async<VaultReply> tidied = and_then<VaultReply>(std::move(role), [this, &mount](const VaultReply&) {
          return best_effort(
              client_.send(request_at(mount, "POST", "config/auto-tidy",
                                      {field("enabled", true), field("tidy_expired_issuers", true)})));
        });
        return and_then<std::string>(std::move(tidied),
                                     [certificate](const VaultReply&) { return std::string(certificate); });
      });
}

Async<VaultReply> VaultPki::generate(const VaultMount& mount, const std::string& path,
                                     const Subject& subject) {
  VaultRequest request =
      request_at(mount, "POST", path,
                 {field("common_name", subject.common_name), field("uri_sans", subject.uri),
                  field("key_type", config().rules.private_key_type),
                  field("key_bits", config().rules.private_key_bits)});
  // An engine that the operator mounted would otherwise give a root its default TTL of a month.
  if (mount == config().root) request.body.push_back(ttl_field("ttl", config().rules.root_ttl));
  if (config().rules.private_key_type == "rsa") request.timeout = std::chrono::seconds(45);
  return client_.send(std::move(request));
}

Async<std::string> VaultPki::root_chain() {
  const VaultMount& mount = config().root;
  return and_then<std::string>(client_.send(certificate_request(mount)),
                               [this, &mount](const VaultReply& found) -> Async<std::string> {
                                 std::string root = certificate_in(found);
                                 if (root.empty()) return root;
                                 return and_then<std::string>(
                                     client_.send(request_at(mount, "GET", "ca_chain")),
                                     [root](const VaultReply& reply) {
                                       const std::string chain = tidy_pem(reply.body);
                                       return chain.starts_with(root) ? chain : root + chain;
                                     });
                               });
}

/// Anyone may list issuers. A key without one awaits its certificate; the policy may hide it.
Async<Unit> VaultPki::check_root_path_unused() {
  return and_then<Unit>(
      client_.send(lookup_at(config().root, "issuers?list=true")), [this](const VaultReply& issuers) {
        VaultRequest request = lookup_at(config().root, "config/keys");
        request.tolerated.push_back(403);
        const bool has_issuer = issuers.find("data", "keys") != nullptr;
        return and_then<Unit>(
            client_.send(std::move(request)), [this, has_issuer](const VaultReply& keys) -> Result<Unit> {
              if (!has_issuer && keys.text("data", "default").empty()) return Unit();
              return client_.error("RootPKIPath " + base::go_quote(config().root.path) +
                                   " is in use but has no default issuer; set one, or choose an unused path");
            });
      });
}

Async<std::string> VaultPki::generate_root(const Subject& subject) {
  const VaultMount& mount = config().root;
  Async<Unit> ready =
      and_then<Unit>(client_.send(certificate_request(mount)), [this, &mount](const VaultReply& found) {
        if (!is_unmounted(found)) return check_root_path_unused();
        const Duration ttl = config().rules.root_ttl;
        return and_then<Unit>(
            client_.send(mount_request(
                mount, "root", {ttl_field("max_lease_ttl", ttl), ttl_field("default_lease_ttl", ttl)})),
            [](const VaultReply&) { return Unit(); });
      });
  return and_then<std::string>(std::move(ready), [this, &mount, subject](Unit) {
    return and_then<std::string>(generate(mount, "root/generate/internal", subject),
                                 [this](const VaultReply&) { return root_chain(); });
  });
}

/// The default issuer is read first, because an import may change it. Before Vault 1.11, an engine has only
/// one issuer, and neither it nor its key has an ID.
Async<Unit> VaultPki::replace_intermediate(const Subject& subject, Signer signer, Approver approve) {
  const VaultMount& mount = config().intermediate;
  return and_then<Unit>(client_.send(lookup_at(mount, "config/issuers")),
                        [this, &mount, subject, signer = std::move(signer),
                         approve = std::move(approve)](const VaultReply& before) {
                          Async<std::string> imported = and_then<std::string>(
                              generate(mount, "intermediate/generate/internal", subject),
                              [this, signer](const VaultReply& key) { return import_issuer(key, signer); });
                          return and_then<Unit>(std::move(imported),
                                                [this, approve, previous = before.text("data", "default")](
                                                    const std::string& next) {
                                                  return switch_issuer(previous, next, approve);
                                                });
                        });
}

/// Returns the new issuer's ID. A failure deletes the key, so that retries do not accumulate keys.
Async<std::string> VaultPki::import_issuer(const VaultReply& key, const Signer& signer) {
  if (key.text("data", "csr").empty()) return client_.error("no CSR was returned for the intermediate");
  const VaultMount& mount = config().intermediate;
  const std::string key_id = key.text("data", "key_id");
  Async<VaultReply> imported =
      and_then<VaultReply>(signer(key.text("data", "csr")), [this, &mount](std::string certificate) {
        return client_.send(request_at(mount, "POST", "intermediate/set-signed",
                                       {field("certificate", std::move(certificate))}));
      });
  const auto set_up = [this, &mount, key_id](const VaultReply& reply) -> Async<std::string> {
    if (key_id.empty()) return std::string();
    const std::string issuer = issuer_with_key(reply, key_id);
    if (issuer.empty()) return client_.error("the signed intermediate does not match the generated key");
    // By default, Vault refuses a leaf that would outlive its issuer.
    return and_then<std::string>(
        best_effort(client_.send(request_at(mount, "POST", "issuer/" + base::percent_encode(issuer),
                                            {field("leaf_not_after_behavior", std::string("truncate"))}))),
        [issuer](const VaultReply&) { return std::string(issuer); });
  };
  return undone_on_failure(
      and_then<std::string>(std::move(imported), set_up), [this, &mount, key_id]() -> Async<VaultReply> {
        if (key_id.empty()) return VaultReply();
        return client_.send(request_at(mount, "DELETE", "key/" + base::percent_encode(key_id)));
      });
}

/// The issuer is approved as the default, so that a trial takes the same path and policy as real leaves.
Async<Unit> VaultPki::switch_issuer(const std::string& previous, const std::string& next,
                                    const Approver& approve) {
  Async<Unit> approved = and_then<Unit>(make_default(next), [this, approve](const VaultReply&) {
    return and_then<Unit>(client_.send(request_at(config().intermediate, "GET", "ca/pem")),
                          [approve](const VaultReply& reply) { return approve(tidy_pem(reply.body)); });
  });
  if (previous.empty() || next.empty() || previous == next) return approved;
  const auto restore = [this, previous, next] {
    return and_then<VaultReply>(make_default(previous),
                                [this, next](const VaultReply&) { return delete_issuer(next); });
  };
  return and_then<Unit>(undone_on_failure(std::move(approved), restore), [this, previous](Unit) {
    return and_then<Unit>(best_effort(delete_issuer(previous)), [](const VaultReply&) { return Unit(); });
  });
}

/// Writes only a change: the first issuer of a path is its default already, whatever the policy allows.
Async<VaultReply> VaultPki::make_default(const std::string& issuer) {
  if (issuer.empty()) return VaultReply();
  const VaultMount& mount = config().intermediate;
  return and_then<VaultReply>(
      client_.send(request_at(mount, "GET", "config/issuers")),
      [this, &mount, issuer](const VaultReply& current) -> Async<VaultReply> {
        if (current.text("data", "default") == issuer) return VaultReply();
        return client_.send(request_at(mount, "POST", "config/issuers", {field("default", issuer)}));
      });
}

Async<VaultReply> VaultPki::delete_issuer(const std::string& issuer) {
  const VaultMount& mount = config().intermediate;
  const std::string path = "issuer/" + base::percent_encode(issuer);
  return and_then<VaultReply>(
      client_.send(request_at(mount, "GET", path)), [this, &mount, path](const VaultReply& found) {
        return and_then<VaultReply>(
            client_.send(request_at(mount, "DELETE", path)),
            [this, &mount, key = base::percent_encode(found.text("data", "key_id"))](const VaultReply&) {
              return client_.send(request_at(mount, "DELETE", "key/" + key));
            });
      });
}

Async<std::string> VaultPki::certificate_from(VaultRequest request) {
  std::string path = request.path;
  return and_then<std::string>(
      client_.send(std::move(request)),
      [this, path = std::move(path)](const VaultReply& reply) -> Result<std::string> {
        std::string certificate = tidy_pem(reply.text("data", "certificate"));
        if (certificate.empty()) return client_.error(path + " returned no certificate");
        return certificate;
      });
}

/// The engine answers 400 if the issuer expires too soon, and 500 if it is revoked, disabled or lacks its
/// key.
Async<VaultPki::Signature> VaultPki::sign_leaf(std::string request) {
  VaultRequest signing =
      request_at(config().intermediate, "POST", "sign/leaf-cert",
                 {field("csr", std::move(request)), ttl_field("ttl", config().rules.leaf_ttl)});
  signing.tolerated = {400, 500};
  return and_then<Signature>(client_.send(std::move(signing)), [](const VaultReply& reply) {
    return Signature{tidy_pem(reply.text("data", "certificate")), reply.error};
  });
}

Async<std::string> VaultPki::sign_intermediate(std::string request, const Subject& subject) {
  return certificate_from(request_at(
      config().root, "POST", "root/sign-intermediate",
      {field("csr", std::move(request)), field("common_name", subject.common_name),
       field("uri_sans", subject.uri), field("format", std::string("pem_bundle")),
       field("max_path_length", std::int64_t{0}), ttl_field("ttl", config().rules.intermediate_ttl)}));
}

Async<std::string> VaultPki::cross_sign(std::string root) {
  root = first_certificate(root);
  return certificate_from(
      request_at(config().root, "POST", "root/sign-self-issued", {field("certificate", std::move(root))}));
}

/// Fails if the path has any key but that of its default issuer.
Async<VaultReply> VaultPki::unmount_intermediate() {
  const VaultMount& mount = config().intermediate;
  return and_then<VaultReply>(
      client_.send(certificate_request(mount)), [this, &mount](const VaultReply& found) {
        const std::size_t expected = certificate_in(found).empty() ? 0 : 1;
        // Vault before 1.11 has no such list, and one key at most.
        return and_then<VaultReply>(
            client_.send(lookup_at(mount, "keys?list=true")),
            [this, &mount, expected](const VaultReply& listed) -> Async<VaultReply> {
              const hcl::Value* const keys = listed.find("data", "keys");
              if (keys != nullptr && (keys->as_list() == nullptr || keys->as_list()->size() > expected))
                return client_.error(base::go_quote(mount.path) +
                                     " holds keys that do not belong to this datacenter");
              return client_.send({"DELETE", "sys/mounts/" + mount.path, mount.vault_namespace});
            });
      });
}

}  // namespace discovery::mesh
