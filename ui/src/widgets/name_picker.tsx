import { h, Component } from "preact";
import { Icon } from "../icons";
import { splitList, valueOf } from "./form";

const MAX_SUGGESTIONS = 8;

interface Props {
  label: string;
  /** The form field, which holds the chosen names and any that are still being typed. */
  name: string;
  initial: string[];
  known: string[];
  readOnly: boolean;
}

/** A list of names, chosen from suggestions or typed. */
export class NamePicker extends Component<Props, { chosen: string[]; text: string }> {
  state = { chosen: this.props.initial, text: "" };
  private input: HTMLInputElement | null = null;

  private choose(chosen: string[], text = "") {
    this.setState({ chosen: [...new Set(chosen)], text });
    this.input?.focus();
  }

  render() {
    const { label, name, known, readOnly } = this.props;
    const { chosen, text } = this.state;
    const matches = known.filter((one) => !chosen.includes(one) && one.toLowerCase().includes(text.trim().toLowerCase())).sort();
    const type = (typed: string) => (/[\s,]$/.test(typed) ? this.choose([...chosen, ...splitList(typed)]) : this.setState({ text: typed }));
    const press = (event: KeyboardEvent) => {
      if (event.key !== "Enter" || !text) return;
      event.preventDefault();
      this.choose([...chosen, ...(known.includes(text) || matches.length !== 1 ? splitList(text) : matches)]);
    };
    return (
      <div class="picker">
        <label>
          {label}
          <input key="typed" type="text" hidden={readOnly} ref={(input: HTMLInputElement | null) => (this.input = input)} placeholder="Type to search" autocomplete="off" value={text} onInput={(event: Event) => type(valueOf(event))} onKeyDown={press} />
        </label>
        <input key="all" type="hidden" name={name} value={[...chosen, text].join()} />
        <div class="picks">
          {chosen.map((one) => (
            <button key={"chosen " + one} type="button" class="chosen" disabled={readOnly} aria-label={readOnly ? one : "Remove " + one} onClick={() => this.choose(chosen.filter((other) => other !== one), text)}>
              <span class="cut">{one}</span>{!readOnly && <Icon of="close" />}
            </button>
          ))}
          {!readOnly && matches.slice(0, MAX_SUGGESTIONS).map((one) => (
            <button key={one} type="button" aria-label={"Add " + one} onClick={() => this.choose([...chosen, one])}><Icon of="add" /><span class="cut">{one}</span></button>
          ))}
          {!readOnly && matches.length > MAX_SUGGESTIONS && <span class="soft">and {matches.length - MAX_SUGGESTIONS} more</span>}
          {readOnly && chosen.length === 0 && <span class="soft">None</span>}
        </div>
      </div>
    );
  }
}
