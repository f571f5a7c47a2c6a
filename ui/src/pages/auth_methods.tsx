// Auth methods and their binding rules.

import { h } from "preact";
import { encodePath, put, remove } from "../api";
import { View } from "../view";
import { PageHead, searched } from "../widgets/page";
import { RecordEditor } from "../widgets/record_editor";
import { Table } from "../widgets/table";

interface Method {
  Name: string;
  Type: string;
  Description?: string;
  MaxTokenTTL?: string;
  TokenLocality?: string;
}

interface Rule {
  ID: string;
  AuthMethod: string;
  Selector: string;
  BindType: string;
  BindName: string;
}

const KINDS = {
  "auth-method": { title: "Auth method", template: { Name: "", Type: "jwt", Description: "", MaxTokenTTL: "1h", Config: { JWKSURL: "", ClaimMappings: {} } } },
  "binding-rule": { title: "Binding rule", template: { AuthMethod: "", Description: "", Selector: "", BindType: "service", BindName: "" } },
};

type Open = [kind: keyof typeof KINDS, id?: string];

export class AuthMethods extends View<object, { open?: Open }> {
  private editor([kind, id]: Open, methods: Method[]) {
    const path = `acl/${kind}${id ? "/" + encodePath(id) : ""}`;
    // Creating an auth method would replace one of the same name.
    const isTaken = (name: unknown) => !id && methods.some(({ Name }) => Name.toLowerCase() === String(name).toLowerCase());
    const save = async (text: string) => !isTaken(JSON.parse(text).Name) && put(path, text);
    const writable = this.can("acl", "write");
    return (
      <RecordEditor key="editor" {...KINDS[kind]} path={id && path} writable={writable} save={save} remove={() => remove(path)} onClose={() => this.setState({ open: undefined })}>
        {writable && id && kind === "auth-method" && <p class="soft">Deleting an auth method also deletes its binding rules and tokens.</p>}
      </RecordEditor>
    );
  }

  private opener(label: string, style: string, ...open: Open) {
    return <button class={style} onClick={() => this.setState({ open })}>{label}</button>;
  }

  render() {
    const methods = this.see<Method>("auth-methods");
    const rules = this.see<Rule>("binding-rules");
    const writable = !methods.error && this.can("acl", "write");
    return (
      <section class="page">
        <PageHead title="Auth methods" search>{writable && this.opener("New auth method", "primary", "auth-method")}</PageHead>
        <Table
          label="auth methods"
          source={methods}
          items={searched(methods.rows.values(), (one) => [one.Name, one.Type, one.Description].join(" "))}
          id={(one) => one.Name}
          columns={["Name", "Type", "Tokens", "Maximum TTL", "Description"]}
          cells={(one) => [this.opener(one.Name, "link", "auth-method", one.Name), one.Type, one.TokenLocality || "local", one.MaxTokenTTL, one.Description]}
        />
        <div class="section tools">
          <h2 class="gap">Binding rules</h2>
          {writable && this.opener("New binding rule", "", "binding-rule")}
        </div>
        <Table
          label="binding rules"
          source={rules}
          items={searched(rules.rows.values(), (one) => [one.AuthMethod, one.BindName, one.Selector].join(" "))}
          id={(one) => one.ID}
          columns={["Bind name", "Bind type", "Auth method", "Selector"]}
          cells={(one) => [this.opener(one.BindName, "link", "binding-rule", one.ID), one.BindType, one.AuthMethod, one.Selector ? <code>{one.Selector}</code> : "every login"]}
        />
        {this.state.open && this.editor(this.state.open, [...methods.rows.values()])}
      </section>
    );
  }
}
