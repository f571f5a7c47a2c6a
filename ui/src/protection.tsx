// The protection threshold of a service: its state and its settings.

import { h, Component } from "preact";
import { encodePath, put, remove } from "./api";
import { Mark } from "./icons";
import { View } from "./view";
import { Confirm, DialogButton, Field, FormDialog } from "./widgets/form";
import { plural, shortDuration, timeOfDay } from "./words";

export interface Protection {
  Service: string;
  Threshold: number;
  MaxDuration: string;
  Active: boolean;
  Instances: number;
  Passing: number;
  Protected: number;
  Until?: string;
}

export const PROTECTIONS = "protection?stale";

const percentOf = (share: number) => String(Number((100 * share).toPrecision(12)));
const pathOf = (service: string) => "protection/" + encodePath(service);
const settingsOf = (protection?: Protection) => ({ percent: percentOf(protection?.Threshold ?? 0.5), duration: shortDuration(protection?.MaxDuration ?? "15m") });

abstract class ProtectionView extends View<{ service: string }> {
  protected protection() {
    return this.read<Protection[]>(PROTECTIONS).value?.find(({ Service }) => Service.toLowerCase() === this.props.service.toLowerCase());
  }
}

export class ProtectionBadge extends ProtectionView {
  render() {
    return this.protection()?.Active ? <span class="badge warning">protection active</span> : null;
  }
}

export class ProtectionNotice extends ProtectionView {
  render() {
    const protection = this.protection();
    if (!protection?.Active) return null;
    const { Passing, Instances, Threshold, Protected, Until } = protection;
    return (
      <p class="conflict intro" role="status">
        <Mark of="warning" quiet /> <b>Protection is active.</b> Passing instances: {Passing} of {Instances}, below the threshold of {percentOf(Threshold)}%.
        Lookups also return {plural(Protected, "failing instance")}{Until && ` until ${timeOfDay(Date.parse(Until))}`}.
      </p>
    );
  }
}

class ProtectionEditor extends Component<{ service: string; current?: Protection; onClose: () => void }, { percent?: string; duration?: string }> {
  render() {
    const { service, current, onClose } = this.props;
    // A field that was not edited follows the server, so saving does not revert someone else's change to it.
    const { percent, duration } = { ...settingsOf(current), ...this.state };
    const save = async () => {
      const Threshold = Number(percent.replace(/%\s*$/, "")) / 100;
      if (!(Threshold > 0 && Threshold <= 1)) throw new Error("The threshold must be a percentage above 0 and at most 100.");
      await put(pathOf(service), JSON.stringify({ Threshold, MaxDuration: duration.trim() }));
    };
    return (
      <FormDialog title={"Protect " + service} onSubmit={save} onClose={onClose}>
        <p>When fewer instances pass than the threshold, lookups also return those that passed most recently. Statuses do not change.</p>
        <div class="fields">
          <Field label="Threshold (%)" required value={percent} onText={(text) => this.setState({ percent: text })} />
          <Field label="Maximum duration" required value={duration} onText={(text) => this.setState({ duration: text })} />
        </div>
      </FormDialog>
    );
  }
}

export class ProtectionSettings extends ProtectionView {
  render() {
    const { service } = this.props;
    const { ready, error } = this.read(PROTECTIONS);
    const current = this.protection();
    const { percent, duration } = settingsOf(current);
    return (
      <div>
        <h2 class="section">Protection threshold</h2>
        <p class="soft more">{error ?? (current ? `${percent}% of the instances, for up to ${duration}.` : ready && "Off. Failing instances stop receiving traffic, however many fail.")}</p>
        {ready && this.can("service", "write", service) && (
          <div class="buttons start">
            <DialogButton label="Set threshold" dialog={(close) => <ProtectionEditor service={service} current={current} onClose={close} />} />
            {current && <Confirm label="Remove threshold" action={() => remove(pathOf(service))}>Clients immediately stop receiving failing instances of {service}.</Confirm>}
          </div>
        )}
      </div>
    );
  }
}
