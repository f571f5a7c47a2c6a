// Values of keys: what they are, and whether they are well formed.

export type Kind = "text" | "json" | "yaml" | "binary";

export function toBytes(base64: string | null): Uint8Array {
  const raw = atob(base64 ?? "");
  return Uint8Array.from(raw, (c) => c.charCodeAt(0));
}

export function toBase64(bytes: Uint8Array): string {
  let raw = "";
  const step = 0x8000; // an argument list has an end
  for (let at = 0; at < bytes.length; at += step) raw += String.fromCharCode(...bytes.subarray(at, at + step));
  return btoa(raw);
}

/** Whether there are line ends, and all of them are CRLF. */
export function usesCrlf(bytes: Uint8Array) {
  return bytes.includes(10) && bytes.every((byte, at) => byte !== 10 || bytes[at - 1] === 13);
}

/** UTF-8 text with LF line ends, as a text field holds it. Null if fromText() could not restore the bytes, as with mixed line ends. */
export function toText(bytes: Uint8Array): string | null {
  try {
    const decoded = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
    const text = usesCrlf(bytes) ? decoded.replace(/\r\n/g, "\n") : decoded;
    return /[\0-\x08\x0b-\x1f]/.test(text) ? null : text;
  } catch {
    return null;
  }
}

export function fromText(text: string, crlf: boolean): Uint8Array {
  return new TextEncoder().encode(crlf ? text.replace(/\n/g, "\r\n") : text);
}

export function toHex(bytes: Uint8Array): string {
  let text = "";
  bytes.forEach((byte, at) => (text += byte.toString(16).padStart(2, "0") + (at % 16 === 15 ? "\n" : " ")));
  return text.trimEnd();
}

/** Null if it is no hexadecimal text. */
export function fromHex(text: string): Uint8Array | null {
  const digits = text.replace(/\s/g, "");
  if (digits.length % 2 !== 0 || /[^0-9a-f]/i.test(digits)) return null;
  return Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16));
}

export function kindOf(key: string, bytes: Uint8Array): Kind {
  const text = toText(bytes);
  if (text === null) return "binary";
  if (/\.ya?ml$/i.test(key)) return "yaml";
  if (/\.json$/i.test(key)) return "json";
  const trimmed = text.trim();
  if (!/^[[{]/.test(trimmed)) return "text";
  try {
    JSON.parse(trimmed);
    return "json";
  } catch {
    return "text";
  }
}

function place(text: string, at: number) {
  const before = text.slice(0, at).split("\n");
  return `line ${before.length}, column ${before[before.length - 1].length + 1}`;
}

function checkJson(text: string): string | null {
  try {
    JSON.parse(text);
    return null;
  } catch (error) {
    const message = (error as Error).message;
    const at = /position (\d+)/.exec(message);
    const where = at ? place(text, Number(at[1])) : "the end";
    return `Invalid JSON at ${where}: ${message.replace(/ in JSON.*| at position.*|,? *"?\.\.\..*/s, "").replace(/^JSON\.parse: /, "")}`;
  }
}

/** What commonly goes wrong in YAML: tabs, levels that do not fit, quotes and brackets left open, keys that come twice. */
function checkYaml(text: string): string | null {
  const levels: { indent: number; keys: Set<string> }[] = [{ indent: -1, keys: new Set() }];
  let block = -1; // lines deeper than this belong to a text block
  let open = 0; // brackets
  const lines = text.split("\n");
  for (let number = 1; number <= lines.length; ++number) {
    const line = lines[number - 1];
    if (!line.trim()) continue;
    const indent = /^ */.exec(line)![0].length;
    if (block >= 0 && indent > block) continue;
    block = -1;
    if (line[indent] === "\t") return `Line ${number} is indented with a tab, which YAML does not allow.`;
    if (line[indent] === "#" || /^(---|\.\.\.|%)/.test(line)) {
      if (line.startsWith("---")) levels.splice(0, levels.length, { indent: -1, keys: new Set() });
      continue;
    }
    const bare = line.replace(/"(\\.|[^"\\])*"|'(''|[^'])*'/g, "_").replace(/\s#.*$/, "");
    const flow = open > 0;
    for (const c of bare) open += "[{".includes(c) ? 1 : "]}".includes(c) ? -1 : 0;
    if (open < 0) return `Line ${number} has an unmatched closing bracket.`;
    if (flow) continue;
    if (/[:\-,[{]\s+["'][^"']*$/.test(bare)) return `A quote on line ${number} is not closed.`;
    const dashes = /^\s*(- +)*/.exec(line)![0].length;
    const key = /^("(?:\\.|[^"\\])*"|'[^']*'|[^\s#"'[\]{}][^#]*?)\s*:(\s|$)/.exec(line.slice(dashes))?.[1];
    while (levels[levels.length - 1].indent > indent) levels.pop();
    if (dashes > indent) levels.push({ indent: dashes, keys: new Set() }); // each item of a list has its own keys
    else if (levels[levels.length - 1].indent < indent) levels.push({ indent, keys: new Set() });
    const level = levels[levels.length - 1];
    if (key !== undefined) {
      if (level.keys.has(key)) return `Line ${number} repeats the key ${key}.`;
      level.keys.add(key);
    }
    if (/(^|[\s:-])[|>][+-]?\d*\s*$/.test(bare)) block = indent;
  }
  return open > 0 ? "A bracket is not closed." : null;
}

/** What is wrong with a text of this kind; null: nothing that can be seen. */
export function problemOf(kind: Kind, text: string): string | null {
  if (kind === "json") return checkJson(text);
  if (kind === "yaml") return checkYaml(text);
  if (kind === "binary" && !fromHex(text)) return "Enter bytes as pairs of hexadecimal digits.";
  return null;
}

export interface Difference {
  sign: " " | "-" | "+";
  text: string;
}

/** The lines that two texts differ in, with some around them. */
export function compare(before: string, after: string): Difference[] {
  const a = before ? before.split("\n") : [];
  const b = after ? after.split("\n") : [];
  let start = 0;
  while (start < a.length && start < b.length && a[start] === b[start]) ++start;
  let end = 0;
  while (end < a.length - start && end < b.length - start && a[a.length - 1 - end] === b[b.length - 1 - end]) ++end;
  const from = a.slice(start, a.length - end);
  const to = b.slice(start, b.length - end);
  const around = 3;
  const same = (lines: string[]): Difference[] => lines.map((text) => ({ sign: " ", text }));
  return [
    ...same(a.slice(Math.max(0, start - around), start)),
    ...middle(from, to),
    ...same(a.slice(a.length - end, a.length - end + around)),
  ];
}

function middle(a: string[], b: string[]): Difference[] {
  const drop = a.map((text): Difference => ({ sign: "-", text }));
  const add = b.map((text): Difference => ({ sign: "+", text }));
  if (a.length * b.length > 1_000_000) return [...drop, ...add];
  // The longest common subsequence, from the ends.
  const width = b.length + 1;
  const lengths = new Uint32Array((a.length + 1) * width);
  for (let i = a.length - 1; i >= 0; --i) {
    for (let j = b.length - 1; j >= 0; --j) {
      lengths[i * width + j] =
        a[i] === b[j] ? lengths[(i + 1) * width + j + 1] + 1 : Math.max(lengths[(i + 1) * width + j], lengths[i * width + j + 1]);
    }
  }
  const out: Difference[] = [];
  let i = 0;
  let j = 0;
  while (i < a.length && j < b.length) {
    if (a[i] === b[j]) {
      out.push({ sign: " ", text: a[i] });
      ++i;
      ++j;
    } else if (lengths[(i + 1) * width + j] >= lengths[i * width + j + 1]) {
      out.push(drop[i++]);
    } else {
      out.push(add[j++]);
    }
  }
  return [...out, ...drop.slice(i), ...add.slice(j)];
}
