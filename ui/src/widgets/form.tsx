// Form fields, and dialogs that keep their input until the agent has accepted it.

import { h, Component } from "preact";
import type { Child } from "preact";
import { message } from "../api";
import { Dialog, Problem, Progress } from "../parts";

export const valueOf = (event: Event) => (event.target as HTMLInputElement).value;
export const splitList = (text: string) => text.split(/[\s,]+/).filter(Boolean);

interface FieldProps {
  label: string;
  value?: string;
  onText: (text: string) => void;
  type?: string;
  step?: string;
  placeholder?: string;
  list?: string;
  required?: boolean;
  disabled?: boolean;
}

export function Field({ label, value = "", onText, ...attributes }: FieldProps) {
  return (
    <label>
      {label}
      <input autocomplete="off" spellCheck="false" {...attributes} value={value} onInput={(event: Event) => onText(valueOf(event))} />
    </label>
  );
}

export function Select({ label, value, options, onText }: FieldProps & { options: [value: string, title: string][] }) {
  return (
    <label>
      {label}
      <select aria-label={label} value={value} onChange={(event: Event) => onText(valueOf(event))}>
        {options.map(([option, title]) => <option key={option} value={option}>{title}</option>)}
      </select>
    </label>
  );
}

export function Checkbox({ label, checked, onToggle }: { label: string; checked?: boolean; onToggle: (checked: boolean) => void }) {
  return (
    <label class="checkbox">
      <input type="checkbox" checked={Boolean(checked)} onChange={() => onToggle(!checked)} /> {label}
    </label>
  );
}

type Action = () => Promise<unknown>;

interface FormProps {
  title: string;
  /** The text of the submit button. */
  verb?: string;
  /** Absent: there is no such button. The dialog closes when an action succeeds, and shows the error otherwise. */
  onSubmit?: Action | false;
  onDelete?: Action | false;
  onClose: () => void;
  children?: Child;
}

export class FormDialog extends Component<FormProps, { error?: string; busy?: boolean; deleting?: boolean }> {
  private edited = false;

  private async run(action?: Action | false) {
    if (!action || this.state.busy) return;
    this.setState({ busy: true, error: "" });
    try {
      await action();
      this.props.onClose();
    } catch (error) {
      this.setState({ busy: false, deleting: false, error: message(error) });
    }
  }

  private readonly submit = (event: Event) => {
    event.preventDefault();
    this.run(this.props.onSubmit);
  };

  private readonly dismiss = () => {
    if (!this.edited || confirm("Discard your changes?")) this.props.onClose();
  };

  render() {
    const { title, verb = "Save", onSubmit, onDelete, onClose, children } = this.props;
    const { error, busy, deleting } = this.state;
    return (
      <Dialog title={title} onClose={this.dismiss}>
        <form class="form" onSubmit={this.submit} onInput={() => (this.edited = true)}>
          <div class="stack">{children}</div>
          {error && <Problem text={error} />}
          <div class="buttons" key="buttons">
            {onDelete && (
              <button key="delete" type="button" class="danger" disabled={busy} onClick={() => (deleting ? this.run(onDelete) : this.setState({ deleting: true }))}>
                {deleting ? "Confirm delete" : "Delete"}
              </button>
            )}
            <span class="gap" />
            {busy && <Progress key="progress" />}
            <button key="cancel" type="button" onClick={onClose}>Cancel</button>
            {onSubmit && <button key="submit" class="primary" disabled={busy}>{verb}</button>}
          </div>
        </form>
      </Dialog>
    );
  }
}

/** A button that opens the dialog which `dialog` renders. */
export class DialogButton extends Component<{ label: string; class?: string; dialog: (close: () => void) => Child }, { open?: boolean }> {
  render() {
    return (
      <div class="dialog-button">
        <button type="button" class={this.props.class} onClick={() => this.setState({ open: true })}>{this.props.label}</button>
        {this.state.open && this.props.dialog(() => this.setState({ open: false }))}
      </div>
    );
  }
}

/** A button for a destructive action. The children state its consequences. */
export function Confirm({ label, action, children }: { label: string; action: Action; children?: Child }) {
  const dialog = (close: () => void) => (
    <FormDialog title={label + "?"} verb={label} onSubmit={action} onClose={close}>
      <p>{children}</p>
    </FormDialog>
  );
  return <DialogButton label={label} class="danger" dialog={dialog} />;
}
