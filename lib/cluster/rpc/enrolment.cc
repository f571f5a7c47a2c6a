#include "lib/cluster/rpc/enrolment.h"

#include <utility>

#include "lib/cluster/rpc/method_forms.h"
#include "lib/cluster/rpc/received.h"
#include "lib/foundation/codec/protobuf.h"
#include "lib/model/errors.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/leaf.h"
#include "lib/net/tls/certificate.h"

namespace discovery::rpc {

template <class Archive, codec::Described<Application> R>
void describe_wire(Archive& archive, R& application) {
  archive.field(1, application.datacenter);
  archive.field(2, application.node);
  archive.field(5, application.proof);
  archive.field(7, application.request);
}
template <class Archive, codec::Described<AgentSettings::Tokens> R>
void describe_wire(Archive& archive, R& tokens) {
  archive.field(5, tokens.agent);
}
template <class Archive, codec::Described<AgentSettings::Acl> R>
void describe_wire(Archive& archive, R& acl) {
  archive.field(1, acl.enabled);
  archive.field(2, acl.token_ttl);  // of policies, and of roles
  archive.field(3, acl.token_ttl);
  archive.field(4, acl.token_ttl);
  archive.field(5, acl.down_policy);
  archive.field(6, acl.default_policy);
  archive.field(7, acl.enable_key_list_policy);
  archive.field(8, acl.tokens);
  archive.field(1000, acl.conceal);  // ours; Consul's agents pass it over
}
template <class Archive, codec::Described<AgentSettings::Encryption> R>
void describe_wire(Archive& archive, R& encryption) {
  archive.field(1, encryption.key);
  archive.field(2, encryption.verify_incoming);
  archive.field(3, encryption.verify_outgoing);
}
template <class Archive, codec::Described<AgentSettings::Gossip> R>
void describe_wire(Archive& archive, R& gossip) {
  archive.field(1, gossip.encryption);
  archive.field(2, gossip.retry_join);
}
template <class Archive, codec::Described<AgentSettings::Tls> R>
void describe_wire(Archive& archive, R& tls) {
  archive.field(1, tls.verify_outgoing);
  archive.field(2, tls.verify_server_hostname);
  archive.field(3, tls.cipher_suites);
  archive.field(4, tls.min_version);
}
template <class Archive, codec::Described<AgentSettings> R>
void describe_wire(Archive& archive, R& settings) {
  archive.field(1, settings.datacenter);
  archive.field(2, settings.primary_datacenter);
  archive.field(3, settings.node_name);
  archive.field(5, settings.acl);
  archive.field(7, settings.gossip);
  archive.field(8, settings.tls);
}

template <class Archive, codec::Described<Application> R>
void describe(Archive& archive, R& application) {
  archive.field("CSR", application.request);
  archive.field("Datacenter", application.datacenter);
  archive.field("Token", application.proof);
}

namespace {

/// The first has MessagePack, the second a text with a protocol buffer in it.
constexpr std::string_view kAutoEncrypt = "AutoEncrypt.Sign";
constexpr std::string_view kAutoConfig = "AutoConfig.InitialConfiguration";

std::string wire_numbers(std::uint64_t first, std::uint64_t second = 0) {
  std::string message;
  codec::ProtobufWriter(message).field(1, first);
  codec::ProtobufWriter(message).field(2, second);
  return message;
}
std::string wire_time(Duration since_epoch) {
  return wire_numbers(static_cast<std::uint64_t>(since_epoch / std::chrono::seconds(1)));
}

std::string wire_roots(const model::Answer& answer) {
  std::string message;
  codec::ProtobufWriter all(message);
  const model::Authority& authority = *std::get<model::Authorities>(answer.value()).at(0);
  for (const model::CaRoot& root : authority.roots) {
    std::string one;
    codec::ProtobufWriter writer(one);
    writer.field(1, root.id);
    writer.field(2, root.name);
    writer.field(3, root.serial_number);
    writer.field(4, root.signing_key_id);
    writer.field(5, root.external_trust_domain);
    writer.bytes(6, wire_time(base::parse_timestamp(root.not_before).value_or(Duration())));
    writer.bytes(7, wire_time(base::parse_timestamp(root.not_after).value_or(Duration())));
    writer.field(8, root.root_cert);
    writer.field(9, root.intermediate_certs);
    writer.field(12, root.active);
    writer.field(14, root.private_key_type);
    writer.field(15, static_cast<std::uint64_t>(root.private_key_bits));
    writer.bytes(16, wire_numbers(root.index.create, root.index.modify));
    if (root.active) all.field(1, root.id);
    all.bytes(3, one);
  }
  all.field(2, authority.trust_domain());
  all.bytes(4, wire_numbers(answer.meta.index));
  return message;
}

void write_configured(std::string& out, const Admission& admission) {
  std::string message, issued;
  codec::ProtobufWriter writer(message), leaf(issued);
  if (const auto facts = tls::inspect_certificate(admission.certificate); facts.ok()) {
    leaf.field(1, facts->serial_number);
    leaf.field(2, admission.certificate);
    leaf.field(6, admission.settings.node_name);
    leaf.field(7, facts->uris);
    leaf.bytes(8, wire_time(facts->not_before.time_since_epoch()));
    leaf.bytes(9, wire_time(facts->not_after.time_since_epoch()));
    leaf.bytes(11, wire_numbers(admission.index, admission.index));
  }
  writer.field(1, admission.settings);
  writer.field(2, wire_roots(admission.authority));
  writer.field(3, issued);
  writer.field(4, admission.server_roots);
  writer_of(out).raw(message);
}

void write_certified(std::string& out, const Admission& admission) {
  const model::Outcome issued{
      .index = admission.index,
      .details = std::make_shared<const model::SharedAnswer>(model::Names{admission.certificate})};
  MsgpackWriter writer = writer_of(out);
  writer.map(4);
  writer.raw("ConnectCARoots");
  find_query_method("ConnectCA.Roots")->write_reply(out, admission.authority, {});
  writer.raw("IssuedCert");
  find_change_method("ConnectCA.Sign")->write_reply(out, issued, Losing::kCannot);
  writer.field("ManualCARoots", admission.server_roots);
  writer.field("VerifyServerHostname", admission.settings.tls.verify_server_hostname);
}

Result<Application> read_application(const std::string& method, std::string_view arguments,
                                     UnknownFields& unknown_fields) {
  Application application{.configures = method == kAutoConfig};
  if (!application.configures && method != kAutoEncrypt)
    return Status(Code::kNotFound, "rpc: can't find service " + method);
  std::string_view message;
  std::vector<std::string> skipped;
  const Status status = application.configures ? codec::from_msgpack(arguments, message)
                                               : read_into(application, {arguments, &skipped});
  codec::ProtobufReader reader(message);
  describe_wire(reader, application);
  if (!status.ok() || !reader.ok()) return invalid_argument("malformed request");
  unknown_fields.note(method, skipped);
  unknown_fields.note_numbers(method, reader.unread());
  return application;
}

Result<Admission> read_admission(bool configures, std::string_view reply) {
  ResponseHead head;
  if (Status status = take(reply, head); !status.ok()) return status;
  if (!head.error.empty()) return model::parse_failure(head.error, false);
  if (!configures) {
    Meta none;
    model::Leaf leaf;
    if (Status status = read_reply(reply, "IssuedCert", leaf, none); !status.ok()) return status;
    return Admission{.certificate = leaf.certificate};
  }
  Admission admission;
  std::string message, issued;
  const Status status = codec::from_msgpack(reply, message);
  codec::ProtobufReader reader(message);
  reader.field(1, admission.settings);
  reader.field(3, issued);
  codec::ProtobufReader(issued).field(2, admission.certificate);
  if (!status.ok() || !reader.ok()) return makes_no_sense("invalid configuration");
  return admission;
}

}  // namespace

struct Enrolments::Line {
  MessageReader in{kMostBytes};
  std::string out;
  Async<Admission>::Callback done;  ///< of who asks
  std::unique_ptr<env::Timer> timer;
  std::unique_ptr<env::Stream> stream;
};

std::shared_ptr<Enrolments::Line> Enrolments::open() {
  if (lines_.size() >= kMostCalls)
    close(*lines_.front(),
          Status(Code::kUnavailable, "too many concurrent auto_encrypt or auto_config calls"));
  Line& line = *lines_.emplace_back(std::make_shared<Line>());
  line.timer = env_.make_timer();
  line.timer->start(kTimeout, [this, &line] { close(line, Status(Code::kDeadlineExceeded, "i/o timeout")); });
  return lines_.back();
}

void Enrolments::close(Line& line, Result<Admission> result) {
  auto done = std::move(line.done);
  lines_.remove_if([&line](const auto& one) { return one.get() == &line; });
  if (done) done(std::move(result));
}

void Enrolments::receive(Line& line, UniqueFunction<void(std::string_view)> take) {
  line.stream->read_some(
      line.in.room(), [this, &line, take = std::move(take)](const Result<std::size_t>& size) mutable {
        if (!size.ok() || *size == 0)
          return close(line, size.ok() ? Status(Code::kUnavailable, "EOF") : size.status());
        line.in.filled(*size);
        const auto message = line.in.next();
        if (!message.ok()) return close(line, message.status());
        *message ? take(**message) : receive(line, std::move(take));
      });
}

void Enrolments::send(Line& line, UniqueFunction<void()> sent) {
  const std::string_view pieces[] = {line.out};
  line.stream->write(pieces, [this, &line, sent = std::move(sent)](const Status& status) mutable {
    status.ok() ? sent() : close(line, status);
  });
}

void Enrolments::answer(std::unique_ptr<env::Stream> stream, Admit admit) {
  const std::shared_ptr<Line> opened = open();
  opened->stream = std::move(stream);
  receive(*opened, [this, weak = std::weak_ptr(opened), admit = std::move(admit)](std::string_view message) {
    RequestHead head;
    const Status read = take(message, head);
    Result<Application> application =
        read.ok() ? read_application(head.method, message, unknown_fields_) : read;
    Async<Admission> decision = application.ok() ? admit(*std::move(application)) : application.status();
    decision.then([this, weak, head](const Result<Admission>& admission) {
      const std::shared_ptr<Line> line = weak.lock();
      if (!line) return;
      append(line->out, ResponseHead{admission.status().message(), head.method, head.number});
      if (!admission.ok()) writer_of(line->out).map(0);
      if (admission.ok())
        (head.method == kAutoConfig ? write_configured : write_certified)(line->out, *admission);
      send(*line, [this, &ended = *line] { close(ended, Admission()); });
    });
  });
}

void Enrolments::ask(const ServerConnection::Dial& dial, const std::string& address,
                     const Application& application, Async<Admission>::Callback done) {
  const bool configures = application.configures;
  const std::shared_ptr<Line> opened = open();
  opened->done = std::move(done);
  append(opened->out, RequestHead{std::string(configures ? kAutoConfig : kAutoEncrypt), 1});
  configures ? codec::append_msgpack(opened->out, codec::to_protobuf(application))
             : codec::append_msgpack(opened->out, application);
  dial(address,
       [this, configures, weak = std::weak_ptr(opened)](Result<std::unique_ptr<env::Stream>> stream) {
         if (weak.expired()) return;
         Line& line = *weak.lock();
         if (!stream.ok()) return close(line, stream.status());
         line.stream = *std::move(stream);
         send(line, [this, configures, &line] {
           receive(line, [this, configures, &line](std::string_view reply) {
             close(line, read_admission(configures, reply));
           });
         });
       });
}

}  // namespace discovery::rpc
