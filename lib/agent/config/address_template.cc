#include "lib/agent/config/address_template.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "lib/agent/config/template/syntax.h"
#include "lib/foundation/base/strings.h"

namespace discovery::config {
namespace tmpl {
namespace {

Status check_arguments(const Function& function, const std::vector<Value>& arguments) {
  const std::string_view fixed = function.parameters.substr(0, function.parameters.find('*'));
  if (arguments.size() < fixed.size() || (arguments.size() > fixed.size() && fixed == function.parameters))
    return invalid_argument("expected " + std::to_string(fixed.size()) + " argument(s), got " +
                            std::to_string(arguments.size()));
  for (std::size_t i = 0; i < fixed.size(); ++i) {
    if (fixed[i] == '?' || fixed[i] == kTypeLetters[arguments[i].index()]) continue;
    return invalid_argument("argument " + std::to_string(i + 1) + " must be " +
                            (fixed[i] == 's'   ? "a string"
                             : fixed[i] == 'i' ? "an integer"
                                               : "a list of interfaces"));
  }
  return {};
}

Result<Value> field_of(const Value& subject, std::string_view chain) {
  constexpr std::pair<std::string_view, std::string_view> kAttributes[] = {{".Name", "name"},
                                                                           {".Interface.Name", "name"},
                                                                           {".Flags", "flags"},
                                                                           {".Interface.Flags", "flags"},
                                                                           {".Type", "type"},
                                                                           {".SockAddr", "string"},
                                                                           {".SockAddr.String", "string"},
                                                                           {".SockAddr.Type", "type"},
                                                                           {".SockAddr.NetIP", "address"},
                                                                           {".SockAddr.Host", "host"}};
  const auto* const address = std::get_if<Address>(&subject);
  for (const auto& [name, attribute] : kAttributes) {
    if (address != nullptr && name == chain) return as_value(address->attribute(attribute));
  }
  return invalid_argument("cannot evaluate the field " + std::string(chain) + "; use attr");
}

/// Runs a parsed template. The parser bounds the recursion, a budget bounds time and memory.
class Evaluator {
 public:
  explicit Evaluator(const AddressList& machine, const TemplateFields* fields = nullptr)
      : machine_(machine), fields_(fields), variables_{{"$", machine}, {".", machine}} {}

  Status run(const std::vector<Action>& actions) {
    for (const Action& action : actions) {
      if (Status status = execute(action); !status.ok() || jump_) return status;
    }
    return {};
  }
  const std::string& output() const { return output_; }

 private:
  /// In bytes and list elements that expressions produce; each expression costs kStepCost more.
  static constexpr std::size_t kBudget = 1'000'000, kStepCost = 20;

  Status execute(const Action& action) {
    if (action.kind == Action::Kind::kBreak || action.kind == Action::Kind::kContinue) {
      jump_ = action.kind;
      return {};
    }
    const Result<Value> value = evaluate(action.value);
    if (!value.ok()) return value.status();
    if (action.kind == Action::Kind::kValue) {
      if (!action.variables.empty()) return bind(action, *value, 0);
      const Result<std::string> text = printed(*value);
      if (text.ok()) output_ += *text;
      return text.status();
    }
    const auto* const list = std::get_if<AddressList>(&*value);
    if (action.kind == Action::Kind::kRange && list == nullptr)
      return invalid_argument("range needs a list of interfaces");
    if (action.kind != Action::Kind::kRange || list->empty()) return run_branch(action, *value, 0);
    std::int64_t index = 0;
    for (const Address& address : *list) {
      if (Status status = run_branch(action, address, index++); !status.ok()) return status;
      if (std::exchange(jump_, std::nullopt) == Action::Kind::kBreak) break;
    }
    return {};
  }

  /// Runs the body or the else branch in a scope of its own.
  Status run_branch(const Action& action, const Value& value, std::int64_t index) {
    const std::size_t scope = variables_.size();
    Status status = bind(action, value, index);
    if (is_true(value) && action.kind != Action::Kind::kIf) variables_.emplace_back(".", value);
    if (status.ok()) status = run(is_true(value) ? action.body : action.otherwise);
    variables_.resize(scope);
    return status;
  }

  Status bind(const Action& action, const Value& value, std::int64_t index) {
    for (const std::string_view& name : action.variables) {
      if (action.declares) variables_.emplace_back(name, Value());
      const Result<Value*> slot = variable(name);
      if (!slot.ok()) return slot.status();
      **slot = &name == &action.variables.back() ? value : Value(index);
    }
    return {};
  }

  Result<Value*> variable(std::string_view name) {
    for (auto at = variables_.rbegin(); at != variables_.rend(); ++at, ++spent_) {
      if (at->first == name) return &at->second;
    }
    return invalid_argument("undefined variable " + base::go_quote(name));
  }

  Result<Value> evaluate(const Expression& expression, const Value* piped = nullptr) {
    Result<Value> value = compute(expression, piped);
    if (!value.ok()) return value;
    spent_ += kStepCost;
    if (const auto* text = std::get_if<std::string>(&*value)) spent_ += text->size();
    if (const auto* list = std::get_if<AddressList>(&*value)) spent_ += list->size();
    if (spent_ > kBudget) return invalid_argument("the template takes too many steps");
    return value;
  }

  Result<Value> compute(const Expression& expression, const Value* piped) {
    if (expression.kind == Expression::Kind::kConstant) return expression.constant;
    if (expression.kind == Expression::Kind::kCall) return call(expression, piped);
    if (expression.kind == Expression::Kind::kVariable) {
      const Result<Value*> slot = variable(expression.name);
      if (!slot.ok()) return slot.status();
      return **slot;
    }
    if (expression.kind == Expression::Kind::kField && fields_ != nullptr) {
      const auto found = fields_->find(expression.name.substr(1));
      if (found == fields_->end()) return invalid_argument("unknown field " + std::string(expression.name));
      return Value(found->second);
    }
    Result<Value> value = evaluate(expression.operands.front());
    if (value.ok() && expression.kind == Expression::Kind::kField) return field_of(*value, expression.name);
    for (std::size_t i = 1; value.ok() && i < expression.operands.size(); ++i)
      value = evaluate(expression.operands[i], &*value);
    return value;
  }

  Result<Value> call(const Expression& expression, const Value* piped) {
    const Function& function = *expression.function;
    std::vector<Value> arguments;
    for (const Expression& operand : expression.operands) {
      Result<Value> value = evaluate(operand);
      if (!value.ok() || function.name == (is_true(*value) ? "or" : "and")) return value;  // short circuit
      arguments.push_back(*std::move(value));
    }
    if (piped != nullptr) arguments.push_back(*piped);
    const Status fits = check_arguments(function, arguments);
    Result<Value> result = fits.ok() ? function.run({function.name, arguments, machine_}) : fits;
    if (!result.ok()) return invalid_argument(std::string(function.name) + ": " + result.status().message());
    return result;
  }

  const AddressList& machine_;
  const TemplateFields* const fields_;                         // of "."; null in address templates
  std::vector<std::pair<std::string_view, Value>> variables_;  // the innermost last
  std::optional<Action::Kind> jump_;                           // a pending break or continue
  std::string output_;
  std::size_t spent_ = 0;
};

}  // namespace
}  // namespace tmpl

bool is_address_template(std::string_view text) { return text.find("{{") != std::string_view::npos; }

Result<std::string> expand_address_template(std::string_view text,
                                            const std::vector<InterfaceAddress>& machine) {
  const Result<std::vector<tmpl::Action>> actions = tmpl::parse_template(text);
  if (!actions.ok()) return actions.status();
  tmpl::AddressList addresses;
  for (const InterfaceAddress& at : machine) {
    if (const auto network = tmpl::Network::parse(at.address + "/" + std::to_string(at.prefix)))
      addresses.push_back({*network, &at});
  }
  tmpl::Evaluator evaluator(addresses);
  if (Status status = evaluator.run(*actions); !status.ok()) return status;
  return evaluator.output();
}

Result<std::string> expand_text_template(std::string_view text, const TemplateFields& fields) {
  const Result<std::vector<tmpl::Action>> actions = tmpl::parse_template(text);
  if (!actions.ok()) return actions.status();
  const tmpl::AddressList none;
  tmpl::Evaluator evaluator(none, &fields);
  if (Status status = evaluator.run(*actions); !status.ok()) return status;
  return evaluator.output();
}

}  // namespace discovery::config
