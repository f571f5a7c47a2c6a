// Source text: an editor with line numbers and colours, and a diff.

import { h } from "preact";
import { compare } from "../value";
import { valueOf } from "./form";

// Colours are per line, and the same for JSON, YAML and HCL. The groups are in the order of CLASSES.
const TOKEN = /("(?:\\.|[^"\\])*"(?=\s*:)|^[\s-]*\w[\w.-]*(?=:(?:\s|$)|\s*=))|("(?:\\.|[^"\\])*"?)|((?:^|\s)#.*)|\b(\d[\d.]*|true|false|null)\b/;
const CLASSES = ["", "code-name", "code-string", "soft", "code-literal"];
const MAX_LINES = 2000;
const MAX_COLOURED_LINE = 1000;

function colour(line: string) {
  if (line.length > MAX_COLOURED_LINE) return line;
  return line.split(TOKEN).flatMap((part, i) => (part ? [<span class={CLASSES[i % CLASSES.length]}>{part}</span>] : []));
}

interface Props {
  label: string;
  text: string;
  onText: (text: string) => void;
  onSave?: () => void;
  plain?: boolean;
  invalid?: boolean;
  readOnly?: boolean;
}

/** A transparent textarea over a formatted copy of its text. A long text gets the bare textarea, so typing stays fast. */
export function CodeEditor({ label, text, onText, onSave, plain, invalid, readOnly }: Props) {
  const lines = text.split("\n");
  const formatted = lines.length <= MAX_LINES;
  const press = (event: KeyboardEvent) => {
    if (!onSave || event.key !== "s" || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    onSave();
  };
  return (
    <div class={formatted ? "code formatted" : "code"}>
      <div class="code-lines" aria-hidden="true">{formatted && lines.map((line) => <div>{plain ? line : colour(line)}</div>)}</div>
      <textarea aria-label={label} aria-invalid={String(Boolean(invalid))} readOnly={readOnly} spellCheck="false" value={text} onInput={(event: Event) => onText(valueOf(event))} onKeyDown={press} />
    </div>
  );
}

export function Diff({ before, after }: { before: string; after: string }) {
  return (
    <pre class="comparison" tabIndex={0} aria-label="Differences">
      {compare(before, after).map(({ sign, text }) => <span class={{ "+": "mine", "-": "theirs", " ": "" }[sign]}>{`${sign} ${text}\n`}</span>)}
    </pre>
  );
}
