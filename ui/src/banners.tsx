// Warnings above every page when its data is stale or incomplete.

import { h } from "preact";
import { loggedIn } from "./api";
import { Icon, Mark } from "./icons";
import { LoginButton } from "./login";
import type { Outage } from "./outage";
import { When } from "./parts";
import { aclEnabled, defaultDeny } from "./permissions";
import { datacenter, to } from "./place";
import { sessionFailure } from "./session";
import { View } from "./view";
import { timeOfDay } from "./words";

const TITLES: Record<Outage["cause"], string> = {
  agent: "The connection to the agent is lost.",
  timeout: `The agent or the servers of ${datacenter} are not responding.`,
  servers: `The servers of ${datacenter} are unreachable.`,
  leader: `No leader in ${datacenter} is reachable. Writes fail and health is not updated.`,
  token: "Your token was rejected. It may have expired or been deleted.",
};

function OutageBanner({ outage: { cause, detail, asOf } }: { outage: Outage }) {
  return (
    <div class="banner critical">
      <Mark of="critical" quiet />
      <p>
        <b role="alert">{TITLES[cause]}</b>{" "}
        {asOf && <span>Data is from {timeOfDay(asOf)} or earlier (<When at={asOf} after=" ago" />). </span>}
        {detail && <code>{detail}</code>}
      </p>
      {cause === "leader" && <a class="button" href={to("cluster")}>Servers</a>}
      {cause === "token" && <LoginButton />}
    </div>
  );
}

export class Banners extends View<object, { dismissed?: boolean }> {
  render() {
    const outage = this.outage();
    // The agent refuses this check, like every write, from an origin that it does not trust.
    const refusal = aclEnabled && !outage && this.permission("acl", "write").error;
    return (
      <div class="banners">
        {outage && <OutageBanner outage={outage} />}
        {sessionFailure && !this.state.dismissed && (
          <div class="banner critical" key="session">
            <Mark of="critical" quiet />
            <p role="alert">{sessionFailure}</p>
            <button class="quiet" aria-label="Dismiss" onClick={() => this.setState({ dismissed: true })}><Icon of="close" /></button>
          </div>
        )}
        {defaultDeny && !loggedIn() && (
          <div class="banner warning" key="login">
            <Mark of="warning" quiet />
            <p><b>You are not logged in.</b> Anything that needs a token is hidden, including failures.</p>
            <LoginButton />
          </div>
        )}
        {refusal && (
          <div class="banner warning" key="refusal">
            <Mark of="warning" quiet />
            <p><b>Your permissions could not be checked.</b> {refusal}</p>
          </div>
        )}
      </div>
    );
  }
}
