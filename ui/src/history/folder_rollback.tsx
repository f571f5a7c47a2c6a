// Rolls a whole folder back, after a dry run has shown which keys change.

import { h } from "preact";
import { Refusal, call, get, message, put } from "../api";
import { Problem, Waiting, Words, say, warn } from "../parts";
import { Checkbox, Field, FormDialog, Select } from "../widgets/form";
import { plural, size } from "../words";
import { historyPath, timeOf } from "./api";
import type { Policy, Rollback, Version } from "./api";
import { AuthorView } from "./author";

const MAX_POINTS = 100;
const MAX_KEYS_SHOWN = 20;
const MAX_BATCH_GAP_MS = 5000;
/** Earlier versions come with their values, so a larger history is read only on request. */
const MAX_BYTES_READ = 8 * 1024 * 1024;
const TYPING_MS = 300;

interface Choice {
  /** The index of the first change to undo, or the field below that names the state instead. */
  before: number | "time" | "index";
  time: string;
  index: string;
  partial: boolean;
  force: boolean;
  split: boolean;
}

/** The parameter for the state to restore; empty while the input is incomplete. */
function targetOf({ before, time, index }: Choice) {
  if (before === "index") return /^\d+$/.test(index) ? "to=" + index : "";
  if (before === "time") return Number.isNaN(Date.parse(time)) ? "" : "time=" + new Date(time).toISOString().replace(".000", "");
  return "to=" + (before - 1);
}

/** The present, as a datetime-local field holds it. */
const localTime = () => new Date(Date.now() - 60_000 * new Date().getTimezoneOffset()).toISOString().slice(0, 19);

/** `index` was read before the dry run, so any change that the plan does not show fails the check-and-set. */
type Plan = Rollback & { index: string | null };

const shortened = (keys: string[]) => (keys.length > MAX_KEYS_SHOWN ? [...keys.slice(0, MAX_KEYS_SHOWN), "…"] : keys);
const affected = (fate: string, keys?: string[] | null) => <Words title={`${plural(keys?.length ?? 0, "key")} ${fate}`} words={shortened(keys ?? [])} />;
const untraced = ({ OldestIndex }: Rollback) => (OldestIndex ? `Keys deleted up to index ${OldestIndex} are skipped, and their names are no longer known.` : "");

function effects(plan: Plan) {
  const lists = [affected("to restore", plan.Set), affected("to delete", plan.Deleted), affected("to skip", plan.Skipped), affected("locked by a session", plan.Locked)];
  return [...lists, !plan.Set?.length && !plan.Deleted?.length && <p class="soft">No key would change.</p>, untraced(plan) && <p class="soft">{untraced(plan)}</p>];
}

function report(result: Rollback) {
  const skipped = result.Skipped?.length ? `${plural(result.Skipped.length, "key")} skipped: ${shortened(result.Skipped).join(", ")}. ` : "";
  if (skipped || untraced(result)) warn(`Folder partially rolled back. ${skipped}${untraced(result)}`);
  else say("Folder rolled back" + ((result.Transactions ?? 1) > 1 ? ` in ${result.Transactions} transactions` : ""));
}

/** A large folder is deleted in several transactions, which count as one change here. */
function startOfLatestChange(changes: Version[]) {
  const continues = (newer: Version, older?: Version) => newer.Deleted && older?.Deleted && Date.parse(newer.Time ?? "") - Date.parse(older.Time ?? "") <= MAX_BATCH_GAP_MS;
  return changes.find((change, i) => !continues(change, changes[i + 1]))!.Index;
}

/** The versions that each write or transaction made, newest first. */
function byIndex(versions: Version[]) {
  const groups = new Map<number, Map<string, Version>>();
  for (const version of versions) groups.set(version.Index, (groups.get(version.Index) ?? new Map()).set(version.Key, version));
  return [...groups].sort(([a], [b]) => b - a).map(([, group]) => [...group.values()]);
}

interface Props {
  folder: string;
  policy: Policy;
  /** The latest change of each key, newest first. */
  changes: Version[];
  onClose: () => void;
}

interface State {
  choice?: Choice;
  plan?: Plan;
  error?: string;
  /** A dry run was refused for its size. */
  tooLarge?: boolean;
  earlier?: Version[];
  earlierError?: string;
}

export class FolderRollback extends AuthorView<Props, State> {
  private timer = 0;

  componentDidMount() {
    super.componentDidMount();
    this.preview({ before: startOfLatestChange(this.props.changes), time: localTime(), index: "", partial: false, force: false, split: false });
    if (this.props.policy.Bytes <= MAX_BYTES_READ) this.readEarlier();
  }

  componentWillUnmount() {
    super.componentWillUnmount();
    clearTimeout(this.timer);
  }

  private async readEarlier() {
    const { folder, policy } = this.props;
    try {
      const versions = await get<Version[]>(historyPath("versions", folder) + "?recurse&stale");
      // A version from before the history began marks no change that could be undone.
      this.setState({ earlier: versions.filter(({ Index }) => Index > policy.OldestIndex).map((version) => ({ ...version, Value: null })), earlierError: "" });
    } catch (error) {
      this.setState({ earlierError: "Earlier changes could not be listed: " + message(error) });
    }
  }

  private request({ partial, force, split }: Choice, ...parameters: string[]) {
    const query = ["recurse", partial && "partial", force && "force", split && "split", ...parameters];
    return put<Rollback>(`${historyPath("rollback", this.props.folder)}?${query.filter(Boolean).join("&")}`);
  }

  private async plan(choice: Choice): Promise<Plan> {
    const listing = await call("GET", historyPath("versions", this.props.folder) + "?recurse&keys");
    await listing.body?.cancel();
    return { ...(await this.request(choice, targetOf(choice), "dry-run")), index: listing.headers.get("X-Consul-Index") };
  }

  private choose(choice: Choice) {
    clearTimeout(this.timer);
    this.setState({ choice, plan: undefined, error: "" });
  }

  private async preview(choice: Choice) {
    this.choose(choice);
    if (!targetOf(choice)) return;
    const refused = (error: unknown) => ({ error: message(error), ...(error instanceof Refusal && error.status === 400 && /\bsplit\b/.test(error.message) && { tooLarge: true }) });
    const result = await this.plan(choice).then((plan) => ({ plan }), refused);
    if (this.state.choice === choice) this.setState(result);
  }

  private type(choice: Choice) {
    this.choose(choice);
    this.timer = window.setTimeout(() => this.preview(choice), TYPING_MS);
  }

  /** Goes to the index that the dry run found, also if a time was chosen. */
  private async apply(choice: Choice, plan: Plan) {
    try {
      report(await this.request(choice, "to=" + plan.To, "cas=" + plan.index));
    } catch (error) {
      await this.preview(choice);
      throw error;
    }
  }

  private point([first, ...others]: Version[]): [string, string] {
    const what = `${others.length ? plural(others.length + 1, "key") : first.Key.slice(this.props.folder.length) || first.Key} ${[first, ...others].every(({ Deleted }) => Deleted) ? "deleted" : "changed"}`;
    const by = first.Author ? ` by ${first.Subject || this.authorName(first.Author) || first.Author.slice(0, 8)}` : "";
    return [String(first.Index), `Before index ${first.Index}, ${timeOf(first)}: ${what}${by}`];
  }

  private fields(choice: Choice) {
    const { policy, changes } = this.props;
    const { plan, tooLarge, earlier, earlierError } = this.state;
    const points = byIndex([...changes, ...(earlier ?? [])]).filter(([{ Index }], i) => i < MAX_POINTS || Index === choice.before);
    const options: [string, string][] = [["time", "At a time…"], ["index", "At an index…"], ...points.map((group) => this.point(group))];
    const select = (value: string) => this.preview({ ...choice, before: value === "time" || value === "index" ? value : Number(value) });
    return [
      <Select key="point" label="State to restore" value={String(choice.before)} options={options} onText={select} />,
      choice.before === "time" && <Field key="time" label="Local time" type="datetime-local" step="1" value={choice.time} onText={(time) => this.type({ ...choice, time })} />,
      choice.before === "index" && <Field key="index" label="Index" type="number" value={choice.index} onText={(index) => this.type({ ...choice, index })} />,
      earlierError && <Problem key="unlisted" text={earlierError} />,
      !earlier && policy.Bytes > MAX_BYTES_READ && (
        <p key="earlier" class="soft">Only the latest change of each key is listed. <button type="button" class="link" onClick={() => this.readEarlier()}>List earlier changes (reads up to {size(policy.Bytes)} of history)</button></p>
      ),
      <Checkbox key="partial" label="Skip keys that are locked or whose history is too short" checked={choice.partial} onToggle={(partial) => this.preview({ ...choice, partial })} />,
      (choice.force || !!plan?.Locked?.length) && <Checkbox key="force" label="Change locked keys too" checked={choice.force} onToggle={(force) => this.preview({ ...choice, force })} />,
      tooLarge && <Checkbox key="split" label="Split into several transactions; readers may see a partly restored folder" checked={choice.split} onToggle={(split) => this.preview({ ...choice, split })} />,
    ];
  }

  render() {
    const { folder, onClose } = this.props;
    const { choice, plan, error } = this.state;
    return (
      <FormDialog title={`Roll back ${folder || "all keys"}`} verb="Roll back" onClose={onClose} onSubmit={choice && plan && (() => this.apply(choice, plan))}>
        {choice && this.fields(choice)}
        <div key="plan">
          {choice?.before === "time" && plan && <p class="soft">That is the state at index {plan.To}.</p>}
          {error ? <Problem text={error} /> : plan ? effects(plan) : choice && targetOf(choice) && <Waiting />}
        </div>
      </FormDialog>
    );
  }
}
