// Scripts that drive a few cores by hand, message by message: tests/unit/cluster/raft/transcripts/*.txt. In
// them a line with '>' is a command and one with '#' is for people; the others are what came of the command,
// and are compared. RAFT_REWRITE=1 writes down what comes now: read the difference before you keep it.
//
//     cluster a b c d-         servers with a bootstrapped log; d has no vote
//     given a 1 1 4 in 6       a server whose log has entries of these terms (the first is the configuration)
//     timeout a                a's clock runs until it does something by itself; all other clocks as well
//     wait 500                 milliseconds pass for all, with all that belongs to them
//     elect a                  the same until a leads and all know it
//     run [a b]                messages are delivered until there are none; or only those from a to b
//     lose [a b]               messages that are under way get lost
//     cut a b | heal           nothing passes between them; all links are good
//     write a x | read a       somebody wants something of a server
//     add, vote, demote, remove a d | transfer a [b]
//     disk a hangs|full|works  writes do not come to an end; find no room; or are done at once
//     snapshot a [n]           of a's state; the last n entries stay in the log
//     crash a | start a        a server that does not run gets no messages
//     restore a n              replaces the state by a backup of index n
//     abandon a                a gives up the restore that it began
//     wipe a                   a restarts with an empty disk
//     unfit a                  cannot apply what the log has
//     show                     where all stand

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/unit/cluster/raft/machine.h"

namespace discovery::raft {
namespace {

std::string text_of(const Position& position) {
  return std::to_string(position.index) + "/" + std::to_string(position.term);
}

std::string text_of(const Entry& entry) {
  const std::string at = text_of(Position{entry.term, entry.index});
  if (entry.type == EntryType::kNoop) return at + " noop";
  if (entry.type != EntryType::kConfiguration) return at + " " + entry.data.str();
  std::string members;
  const Configuration configuration = *decode_configuration(entry.data);
  for (const Server& server : configuration.servers)
    members += (members.empty() ? "" : ",") + server.id + (server.votes() ? "" : "-");
  return at + " members " + members;
}

/// What a message says, for people.
struct Teller {
  const Message& message;

  std::string operator()(const AppendRequest& request) const {
    if (request.heartbeat()) return "heartbeat";
    std::string text = "after " + text_of(request.previous) + ":";
    for (const Entry& entry : request.entries) text += " [" + text_of(entry) + "]";
    return text + " committed " + std::to_string(request.commit);
  }
  static std::string outcome(AppendReply::Outcome outcome) {
    static constexpr const char* kOutcomes[] = {"accepted", "does not match", "refused", "lost"};
    return kOutcomes[static_cast<std::size_t>(outcome)];
  }
  std::string operator()(const AppendReply& reply) const {
    const std::string what =
        message.ticket.last == 0 ? " heartbeat" : " " + std::to_string(message.ticket.last);
    const bool mismatch = reply.outcome == AppendReply::Outcome::kMismatch;
    return outcome(reply.outcome) + what + (mismatch ? ", try " + std::to_string(reply.last) : "");
  }
  std::string operator()(const VoteRequest& request) const {
    return std::string(request.pre_vote ? "would you vote for me" : "vote for me") +
           (request.transfer ? ", as the leader wants" : "") + "? my log ends with " + text_of(request.last);
  }
  std::string operator()(const VoteReply& reply) const { return reply.granted ? "yes" : "no"; }
  std::string operator()(const SnapshotRequest& request) const {
    return "snapshot up to " + text_of(request.mark.last);
  }
  std::string operator()(const SnapshotReply& reply) const { return outcome(reply.outcome) + " snapshot"; }
  std::string operator()(const TimeoutNow& /*request*/) const { return "stand for election"; }
  std::string operator()(const ReadRequest& /*request*/) const { return "where may I read?"; }
  std::string operator()(const ReadReply& reply) const {
    return "from " + std::to_string(reply.index) + " on";
  }
  std::string operator()(const CommandRequest& /*request*/) const { return "propose this"; }
  std::string operator()(const CommandReply& /*reply*/) const { return "an answer"; }
};

class Stage {
 public:
  /// What comes of a command; it says so if there is no such one.
  std::string run(const std::string& line) {
    out_.str("");
    std::istringstream words(line);
    std::string name;
    words >> name;
    std::vector<std::string> arguments;
    for (std::string word; words >> word;) arguments.push_back(word);
    const auto command = commands().find(name);
    if (command == commands().end()) return "there is no command " + name + "\n";
    (this->*command->second)(arguments);
    return out_.str();
  }

 private:
  using Arguments = std::vector<std::string>;
  struct Actor : Machine {
    bool hangs = false, full = false;
    Role role = Role::kFollower;
    std::uint64_t term = 0;
    std::uint64_t seed = 0;
  };

  static const std::map<std::string, void (Stage::*)(const Arguments&)>& commands() {
    static const std::map<std::string, void (Stage::*)(const Arguments&)> all = {
        {"cluster", &Stage::cluster}, {"given", &Stage::given},       {"timeout", &Stage::timeout},
        {"wait", &Stage::wait},       {"run", &Stage::deliver_all},   {"lose", &Stage::lose_all},
        {"cut", &Stage::cut},         {"heal", &Stage::heal},         {"write", &Stage::write},
        {"read", &Stage::read},       {"add", &Stage::add},           {"vote", &Stage::vote},
        {"demote", &Stage::demote},   {"remove", &Stage::remove},     {"transfer", &Stage::transfer},
        {"disk", &Stage::set_disk},   {"snapshot", &Stage::snapshot}, {"crash", &Stage::crash},
        {"elect", &Stage::elect},     {"start", &Stage::start_again}, {"unfit", &Stage::unfit},
        {"show", &Stage::show},       {"restore", &Stage::restore},   {"abandon", &Stage::abandon},
        {"wipe", &Stage::wipe}};
    return all;
  }

  Actor& actor(const std::string& id) { return actors_.at(id); }

  void start(const std::string& id) {
    Actor& machine = actor(id);
    if (!machine.start({.kept_bytes = 0}, ++machine.seed + static_cast<std::uint64_t>(id[0]), now_))
      out_ << id << " cannot start\n";
    machine.role = Role::kFollower;
    settle(id);
  }

  void cluster(const Arguments& ids) {
    for (std::string id : ids) {
      const bool votes = !id.ends_with('-');
      if (!votes) id.pop_back();
      members_.servers.push_back({votes ? Server::kVoter : Server::kNonVoter, id, id + ":1"});
      actors_[id].id = id;
    }
    const Entry first{1, 1, EntryType::kConfiguration, encode(members_)};
    for (auto& [id, machine] : actors_) {
      (void)machine.disk.append(std::span(&first, 1));
      start(id);
    }
  }

  void given(const Arguments& words) {
    Actor& machine = actor(words.at(0));
    machine.crash(0);
    (void)machine.disk.cut_behind(1);
    std::uint64_t term = 1;
    for (std::size_t i = 2; i < words.size(); ++i) {
      if (words[i] == "in") {
        machine.disk.hard = {std::stoull(words.at(i + 1)), {}};
        break;
      }
      term = std::stoull(words[i]);
      const Entry entry{i, term, EntryType::kCommand, "t" + words[i]};
      (void)machine.disk.append(std::span(&entry, 1));
      machine.disk.hard = {term, {}};
    }
    start(machine.id);
  }

  void settle(const std::string& id) {
    Actor& machine = actor(id);
    Core& core = *machine.core;
    Output output = core.take();
    const bool stands =
        core.term() != std::exchange(machine.term, core.term()) && core.role() == Role::kCandidate;
    if (core.role() != std::exchange(machine.role, core.role()) || stands) {
      static constexpr const char* kRoles[] = {"follows", "asks who would vote for it", "stands", "leads"};
      out_ << id << " " << kRoles[static_cast<std::size_t>(core.role())] << " in term " << core.term()
           << "\n";
    }
    if (output.forsaken) out_ << id << " has diverged\n";
    for (Message& message : output.messages) {
      if (auto* request = std::get_if<SnapshotRequest>(&message.body))
        machine.load_snapshot(message, *request);
      network_.push_back(std::move(message));
    }
    if (output.restore) {
      machine.restore(*output.restore);
      core.applied(machine.applied);
      out_ << id << " restores the state behind " << machine.applied << "\n";
    }
    for (const Entry& entry : output.committed) {
      machine.apply(entry);
      out_ << id << " applies " << text_of(entry) << "\n";
    }
    if (!output.committed.empty()) core.applied(machine.applied);
    for (const ReadAnswer& answer : output.reads)
      out_ << id << (answer.index > 0 ? " reads behind " + std::to_string(answer.index) : " cannot read")
           << "\n";
    for (const Load& load : output.loads) {
      core.loaded(now_, load.to, machine.disk.load(load));
      settle(id);
    }
    if (output.write) machine.writing = std::move(output.write);
    finish_write(id);
  }

  void finish_write(const std::string& id) {
    Actor& machine = actor(id);
    if (!machine.writing || machine.hangs) return;
    if (machine.full) {
      machine.writing.reset();
      machine.core->not_written(now_);
      out_ << id << " finds no room; its log ends with " << text_of(machine.core->last()) << "\n";
    } else {
      machine.disk.write(*std::exchange(machine.writing, std::nullopt));
      machine.core->written(now_);
    }
    settle(id);
  }

  bool is_cut(const Message& message) const { return cuts_.contains({message.from, message.to}); }

  void deliver(Message message) {
    const Actor& to = actor(message.to);
    const bool arrives = to.core != nullptr && !is_cut(message);
    if (!quiet_) {
      out_ << "  " << message.from << " > " << message.to << " in " << message.term << ": "
           << std::visit(Teller{message}, message.body) << (arrives ? "" : " (lost)") << "\n";
    }
    if (arrives) {
      actor(message.to).core->receive(now_, std::move(message));
      return settle(to.id);
    }
    const auto answer = lost_answer(message);
    if (!answer || actor(answer->to).core == nullptr) return;
    actor(answer->to).core->receive(now_, *answer);
    settle(answer->to);
  }

  /// Takes the first message that goes from one to another; any if they are not given.
  bool take_message(const Arguments& way, Message& message) {
    const auto wanted = [&](const Message& each) {
      return way.empty() || (each.from == way.at(0) && each.to == way.at(1));
    };
    const auto found = std::find_if(network_.begin(), network_.end(), wanted);
    if (found == network_.end()) return false;
    message = std::move(*found);
    network_.erase(found);
    return true;
  }
  void deliver_all(const Arguments& way) {
    Message message;
    for (int left = 1000; left > 0 && take_message(way, message); --left) deliver(std::move(message));
  }
  void lose_all(const Arguments& way) {
    Message message;
    std::vector<Message> answers;
    while (take_message(way, message))
      if (auto answer = lost_answer(message)) answers.push_back(*std::move(answer));
    for (Message& answer : answers) {
      if (actor(answer.to).core == nullptr) continue;
      const std::string to = answer.to;
      actor(to).core->receive(now_, std::move(answer));
      settle(to);
    }
  }

  void wake(const std::string& id) {
    actor(id).core->wake(now_);
    settle(id);
  }
  void timeout(const Arguments& ids) {
    now_ = std::max(now_, actor(ids.at(0)).core->next_wake());
    wake(ids[0]);
  }
  void wait(const Arguments& words) {
    const Time end = now_ + std::chrono::milliseconds(std::stoull(words.at(0)));
    quiet_ = true;
    while (true) {
      deliver_all({});
      const Actor* next = nullptr;
      for (const auto& [id, machine] : actors_) {
        if (machine.core && (next == nullptr || machine.core->next_wake() < next->core->next_wake()))
          next = &machine;
      }
      if (next == nullptr || next->core->next_wake() > end) break;
      now_ = std::max(now_, next->core->next_wake());
      wake(next->id);
    }
    quiet_ = false;
    now_ = end;
  }

  void elect(const Arguments& ids) {
    for (int tries = 0; tries < 20 && actor(ids.at(0)).core->role() != Role::kLeader; ++tries) {
      quiet_ = true;
      timeout(ids);
      deliver_all({});
    }
    wait({"20"});
  }

  void cut(const Arguments& ids) {
    cuts_.insert({ids.at(0), ids.at(1)});
    cuts_.insert({ids[1], ids[0]});
  }
  void heal(const Arguments& /*none*/) { cuts_.clear(); }
  void crash(const Arguments& ids) {
    for (const std::string& id : ids) actor(id).crash(0);
  }
  void start_again(const Arguments& ids) {
    for (const std::string& id : ids) start(id);
  }
  void set_disk(const Arguments& words) {
    Actor& machine = actor(words.at(0));
    machine.hangs = words.at(1) == "hangs";
    machine.full = words[1] == "full";
    finish_write(machine.id);
  }

  void say(const std::string& id, const Status& status) {
    if (!status.ok()) out_ << id << " refuses: " << status.to_string() << "\n";
    settle(id);
  }
  void write(const Arguments& words) {
    say(words.at(0), actor(words[0]).core->propose(now_, EntryType::kCommand, words.at(1)).status());
  }
  void read(const Arguments& ids) {
    actor(ids.at(0)).core->read(now_, 1);
    settle(ids[0]);
  }
  void change(Change::Kind kind, const Arguments& ids) {
    const std::string& id = ids.at(1);
    if (!actors_.contains(id)) {
      actors_[id].id = id;
      start(id);
    }
    say(ids[0], actor(ids[0]).core->change(now_, {kind, id, id + ":1"}).status());
  }
  void add(const Arguments& ids) { change(Change::Kind::kAddNonVoter, ids); }
  void vote(const Arguments& ids) { change(Change::Kind::kAddVoter, ids); }
  void demote(const Arguments& ids) { change(Change::Kind::kDemote, ids); }
  void remove(const Arguments& ids) { change(Change::Kind::kRemove, ids); }
  void transfer(const Arguments& ids) {
    say(ids.at(0), actor(ids[0]).core->transfer(now_, ids.size() > 1 ? ids[1] : ""));
  }
  void restore(const Arguments& words) {
    say(words.at(0), actor(words[0]).replace(now_, std::stoull(words.at(1)), 7).status());
  }
  void abandon(const Arguments& ids) {
    actor(ids.at(0)).core->abandon_staged(now_, true);
    settle(ids[0]);
  }
  void wipe(const Arguments& ids) {
    actor(ids.at(0)).crash(0);
    actor(ids[0]).disk = Disk();
    start(ids[0]);
  }
  void unfit(const Arguments& ids) { actor(ids.at(0)).core->set_electable(false); }

  void snapshot(const Arguments& words) {
    Actor& machine = actor(words.at(0));
    machine.disk.snapshot = machine.core->log().mark(machine.applied);
    machine.disk.state = machine.state;
    machine.core->snapshot_saved(machine.disk.snapshot);
    const Index left = words.size() > 1 ? std::stoull(words[1]) : 0;
    (void)machine.disk.drop_until(machine.applied - left);
    machine.core->dropped(machine.applied - left);
    settle(machine.id);
  }

  void show(const Arguments& /*none*/) {
    for (const auto& [id, machine] : actors_) {
      out_ << id << ":";
      if (machine.core == nullptr) {
        out_ << " is down\n";
        continue;
      }
      const Log& log = machine.core->log();
      if (log.base().index > 0) out_ << " ..." << text_of(log.base());
      if (machine.core->staged() != nullptr) out_ << " (staged)";
      for (Index index = log.base().index + 1; index <= log.last().index; ++index)
        out_ << " " << text_of(Position{log.term(index).value_or(0), index});
      out_ << ", committed " << machine.core->commit() << ", term " << machine.core->term() << ", "
           << (machine.core->leader().empty() ? "no leader" : "leader " + machine.core->leader()) << "\n";
    }
  }

  std::ostringstream out_;
  std::map<std::string, Actor> actors_;
  Configuration members_;
  std::vector<Message> network_;
  std::set<std::pair<std::string, std::string>> cuts_;
  Time now_ = std::chrono::hours(1);
  bool quiet_ = false;
};

/// The script with what comes of its commands now.
std::string play(std::istream& script) {
  Stage stage;
  std::string text;
  for (std::string line; std::getline(script, line);) {
    if (!line.empty() && line[0] != '#' && line[0] != '>') continue;
    text += line + "\n";
    if (line.starts_with("> ")) text += stage.run(line.substr(2));
  }
  return text;
}

TEST_CASE("What servers say to each other is as it was written down", "[raft][transcripts]") {
  std::size_t scripts = 0;
  std::set<std::filesystem::path> paths;
  for (const auto& entry : std::filesystem::directory_iterator("tests/unit/cluster/raft/transcripts"))
    paths.insert(entry.path());
  for (const std::filesystem::path& path : paths) {
    std::ifstream file(path);
    std::stringstream written;
    written << file.rdbuf();
    const std::string expected = written.str();
    const std::string now = play(written);
    ++scripts;
    if (std::getenv("RAFT_REWRITE") != nullptr) {
      std::ofstream(path) << now;
      continue;
    }
    INFO(path);
    CHECK(now == expected);
  }
  CHECK(scripts > 10);
}

}  // namespace
}  // namespace discovery::raft
