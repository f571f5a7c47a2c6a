import { h, Component } from "preact";
import { call, loggedIn, message } from "./api";
import { Dialog, Problem, Progress } from "./parts";
import { to } from "./place";
import { SLOW_MS } from "./poll";
import { beginOidcLogin, logIn, logOut } from "./session";
import { View } from "./view";
import { Field } from "./widgets/form";

interface Method {
  Name: string;
  DisplayName?: string;
}

/** Asked without the stored token, which may have expired. Older agents have no such list, and then only a token is offered. */
async function readMethods(signal: AbortSignal): Promise<{ value: Method[] }> {
  return { value: await (await call("GET", "internal/ui/oidc-auth-methods?stale", undefined, { secret: "", signal })).json() };
}

export class LoginForm extends View<object, { secret?: string; error?: string; busy?: boolean }> {
  private async run(login: Promise<void>) {
    this.setState({ busy: true, error: "" });
    await login.catch((error) => this.setState({ error: "Login failed: " + message(error) }));
    this.setState({ busy: false });
  }

  private readonly submit = (event: Event) => {
    event.preventDefault();
    this.run(logIn(this.state.secret?.trim() ?? ""));
  };

  render() {
    const { secret, error, busy } = this.state;
    const methods = this.poll("login methods", readMethods, SLOW_MS).value ?? [];
    return (
      <form class="login" onSubmit={this.submit}>
        <div class="sso" key="sso" hidden={methods.length === 0}>
          {methods.map(({ Name, DisplayName }) => (
            <button key={Name} type="button" class="primary" disabled={busy} onClick={() => this.run(beginOidcLogin(Name))}>Log in with {DisplayName || Name}</button>
          ))}
        </div>
        <Field label="Token (secret ID)" type="password" required value={secret} onText={(text) => this.setState({ secret: text })} />
        {error && <Problem text={error} />}
        <div class="buttons start">
          <button class={methods.length > 0 ? "" : "primary"}>Log in</button>
          <span class="soft">This browser keeps the token until you log out.</span>
          {busy && <Progress key="progress" />}
        </div>
      </form>
    );
  }
}

export class LoginButton extends Component<object, { open?: boolean }> {
  render() {
    return (
      <div>
        <button onClick={() => this.setState({ open: true })}>Log in…</button>
        {this.state.open && (
          <Dialog title="Log in" onClose={() => this.setState({ open: false })}>
            <LoginForm />
          </Dialog>
        )}
      </div>
    );
  }
}

/** Names the current token in the navigation. */
export class Identity extends View {
  render() {
    if (!loggedIn()) return <div class="identity"><a class="cut" href={to("acls")}>Not logged in</a></div>;
    const token = this.read<{ Description: string; AccessorID: string }>("acl/token/self?stale", SLOW_MS).value;
    const name = token ? token.Description || token.AccessorID : "Token";
    return (
      <div class="identity">
        <a class="cut" href={to("acls")} title={"Logged in as " + name}>{name}</a>
        <button class="quiet" onClick={logOut}>Log out</button>
      </div>
    );
  }
}
