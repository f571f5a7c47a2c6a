// The ordered HTTP permissions of an intention. Fields without a control, such as JWT, are kept.

import { h } from "preact";
import { Checkbox, Field, Select } from "../widgets/form";
import type { FieldMatch, HttpMatch } from "./chain";
import type { HttpPermission } from "./intention_store";

export const ACTIONS: [string, string][] = [["allow", "Allow"], ["deny", "Deny"]];
export const NEW_PERMISSION: HttpPermission = { Action: "allow", HTTP: { PathPrefix: "/" } };

const PATHS = ["PathPrefix", "PathExact", "PathRegex"] as const;
const OPERATORS = ["Exact", "Prefix", "Suffix", "Regex", "Present"];
const METHODS = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "CONNECT", "TRACE"];

/** A copy with the item at `position` replaced or, without `item`, removed. */
function replaced<T>(items: T[], position: number, item?: T) {
  return items.flatMap((old, i) => (i !== position ? [old] : item ? [item] : []));
}

function HeaderFields({ header, onChange }: { header: FieldMatch; onChange: (header?: FieldMatch) => void }) {
  const operator = OPERATORS.find((name) => header[name] !== undefined) ?? "Exact";
  const value = operator === "Present" ? "" : String(header[operator] ?? "");
  const setOperator = (next: string) => onChange({ ...header, [operator]: undefined, [next]: next === "Present" || value });
  return (
    <div class="fields">
      <Field label="Header" required value={header.Name} onText={(Name) => onChange({ ...header, Name })} />
      <Select label="Operator" value={operator} options={OPERATORS.map((name) => [name, name])} onText={setOperator} />
      <Field label="Value" disabled={operator === "Present"} value={value} onText={(text) => onChange({ ...header, [operator]: text })} />
      <Checkbox label="Invert" checked={header.Invert} onToggle={(Invert) => onChange({ ...header, Invert })} />
      <button type="button" aria-label="Remove header" onClick={() => onChange()}>Remove</button>
    </div>
  );
}

export function PermissionsEditor({ permissions, onChange }: { permissions: HttpPermission[]; onChange: (permissions: HttpPermission[]) => void }) {
  const fields = (permission: HttpPermission, i: number) => {
    const http = permission.HTTP ?? {};
    const { Methods = [], Header = [] } = http;
    const path = PATHS.find((name) => http[name] !== undefined) ?? "PathPrefix";
    const setHttp = (change: HttpMatch) => onChange(replaced(permissions, i, { ...permission, HTTP: { ...http, ...change } }));
    const toggle = (method: string, on: boolean) => setHttp({ Methods: on ? [...Methods, method] : Methods.filter((other) => other !== method) });
    return (
      <fieldset key={i} class="stack permission">
        <legend>Permission {i + 1}{permission.JWT && ", with a JWT requirement"}</legend>
        <div class="fields">
          <Select label="Effect" value={permission.Action} options={ACTIONS} onText={(Action) => onChange(replaced(permissions, i, { ...permission, Action }))} />
          <Select label="Match" value={path} options={PATHS.map((name) => [name, name.replace("Path", "")])} onText={(next) => setHttp({ [path]: undefined, [next]: http[path] ?? "" })} />
          <Field label="Path" value={http[path]} onText={(text) => setHttp({ [path]: text })} />
        </div>
        <div class="tools" role="group" aria-label="Methods">
          {METHODS.map((method) => <Checkbox key={method} label={method} checked={Methods.includes(method)} onToggle={(on) => toggle(method, on)} />)}
        </div>
        {Header.map((header, j) => <HeaderFields key={j} header={header} onChange={(next) => setHttp({ Header: replaced(Header, j, next) })} />)}
        <div class="tools">
          <button type="button" onClick={() => setHttp({ Header: [...Header, { Name: "", Exact: "" }] })}>Add header</button>
          {i > 0 && <button type="button" onClick={() => onChange(replaced(replaced(permissions, i, permissions[i - 1]), i - 1, permission))}>Move up</button>}
          {permissions.length > 1 && <button type="button" onClick={() => onChange(replaced(permissions, i))}>Remove permission</button>}
        </div>
      </fieldset>
    );
  };
  return (
    <div class="stack">
      <p class="soft">The first matching permission decides; other requests get the default policy. With no method selected, all match.</p>
      {permissions.map(fields)}
      <div><button type="button" onClick={() => onChange([...permissions, NEW_PERMISSION])}>Add permission</button></div>
    </div>
  );
}
