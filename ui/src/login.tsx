import { h, Component } from "preact";
import { logIn, logOut, loggedIn, message } from "./api";
import { Dialog, Problem } from "./parts";
import { to } from "./place";
import { SLOW_MS } from "./poll";
import { View } from "./view";
import { Field } from "./widgets/form";

export class LoginForm extends Component<object, { secret?: string; error?: string }> {
  private readonly submit = (event: Event) => {
    event.preventDefault();
    logIn(this.state.secret?.trim() ?? "").catch((error) => this.setState({ error: "Login failed: " + message(error) }));
  };

  render() {
    const { secret, error } = this.state;
    return (
      <form class="login" onSubmit={this.submit}>
        <Field label="Token (secret ID)" type="password" required value={secret} onText={(text) => this.setState({ secret: text })} />
        {error && <Problem text={error} />}
        <div class="buttons start">
          <button class="primary">Log in</button>
          <span class="soft">This browser keeps the token until you log out.</span>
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
