// JSON handling that does not round large numbers.

/** A key's 64-bit flags: a string of digits if a number could not hold them. */
export type Flags = number | string;

export function parseWithFlags<T>(text: string): T {
  return JSON.parse(text.replace(/("[Ff]lags":\s*)(\d{16,})(?=[\s,}])/g, '$1"$2"'));
}

export function stringifyWithFlags(value: unknown, indent?: string) {
  return JSON.stringify(value, null, indent).replace(/("[Ff]lags":\s*)"(\d+)"/g, "$1$2");
}

const { rawJSON } = JSON as { rawJSON?: (source: string) => unknown };

function keepNumber(_key: string, value: unknown, context?: { source: string }) {
  if (typeof value !== "number") return value;
  return rawJSON && context ? rawJSON(context.source) : value;
}

/** Indents `text`, after passing its value through `select`. Throws if this browser would round a number. */
export function formatJson(text: string, select = (value: unknown) => value) {
  const refuseRounding = (key: string, value: unknown) => {
    if (typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER) throw new Error(`This browser would round the number in "${key}".`);
    return value;
  };
  return JSON.stringify(select(JSON.parse(text, keepNumber)), refuseRounding, 2) + "\n";
}
