import type { ComponentChildren as Children } from 'preact';
import { useContext, useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { offer, perform, type Action } from '../state/actions.js';
import { Command, copyText } from './command.js';
import { CurrentForm, FormButtons } from './form-buttons.js';

interface ActionProps<T> {
  readonly action: Action<T>;
  readonly onDone?: ((result: T) => void) | undefined;
  /** why it cannot be used now */
  readonly blocked?: string | false | undefined;
}

/** Returns the properties of a button that runs an action, and the function that runs it. */
function useAction<T>({ action, onDone, blocked }: ActionProps<T>) {
  const [isRunning, setRunning] = useState(false);
  const hasEntered = useRef(false);
  const form = useContext(CurrentForm);
  const start = (): void => {
    if (isRunning || blocked) return;
    setRunning(true);
    void perform(action, onDone, form).finally(() => setRunning(false));
  };
  const button = {
    // a disabled button would lose the focus, and could not explain itself
    'aria-disabled': isRunning || Boolean(blocked),
    'aria-description': blocked || action.command,
    title: blocked || undefined,
    onFocus: () => offer(action),
    // only if the pointer moves onto it: a button that appears under the pointer must not replace
    // the outcome of the one that was just pressed
    onPointerEnter: () => void (hasEntered.current = true),
    onPointerMove: () => {
      if (hasEntered.current) offer(action);
      hasEntered.current = false;
    },
    onKeyDown: ({ key }: KeyboardEvent) => void (key === 'c' && copyText(action.command)),
  };
  return { start, button };
}

interface ButtonProps<T> extends ActionProps<T> {
  readonly children: Children;
  readonly class?: 'primary' | 'danger' | 'quiet';
  /** the full name for screen readers, if the text does not say what it acts on */
  readonly label?: string;
  /** a question to confirm first, and what will happen */
  readonly confirm?: readonly [question: string, consequence: string];
}

/** A button that runs an action. The command bar shows its command and its outcome. */
export function ActionButton<T>(props: ButtonProps<T>) {
  const { start, button } = useAction(props);
  const [isAsking, setAsking] = useState(false);
  const press = props.confirm && !button['aria-disabled'] ? () => setAsking(true) : start;
  const answer = (isConfirmed: boolean): void => {
    setAsking(false);
    if (isConfirmed) start();
  };
  return (
    <>
      <button
        type="button"
        class={props.class}
        aria-label={props.label}
        {...button}
        onClick={press}
      >
        {props.children}
      </button>
      {isAsking && <Confirmation {...props} answer={answer} />}
    </>
  );
}

function Confirmation<T>({
  confirm,
  action,
  children,
  answer,
}: ButtonProps<T> & { answer: (isConfirmed: boolean) => void }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const id = useId();
  useLayoutEffect(() => dialog.current?.showModal(), []);
  return (
    <dialog
      ref={dialog}
      aria-labelledby={id}
      onClose={() => answer(dialog.current?.returnValue === 'yes')}
    >
      <h2 id={id}>{confirm?.[0]}</h2>
      <p>{confirm?.[1]}</p>
      <Command text={action.command} />
      <div class="row">
        <button type="button" autofocus onClick={() => dialog.current?.close()}>
          Cancel
        </button>
        <button type="button" class="danger" onClick={() => dialog.current?.close('yes')}>
          {children}
        </button>
      </div>
    </dialog>
  );
}

/** A switch whose action changes it to the other position. */
export function ActionSwitch<T>(props: ActionProps<T> & { isOn: boolean; children: Children }) {
  const { start, button } = useAction(props);
  return (
    <button
      type="button"
      class="switch"
      role="switch"
      aria-checked={props.isOn}
      {...button}
      onClick={start}
    >
      {props.children}
    </button>
  );
}

/** Fields, the command that they amount to, and the button that runs it, below any error. */
export const ActionForm = <T,>(props: ActionProps<T> & { submit: string; children?: Children }) => (
  <form class="stack" aria-label={props.submit} onSubmit={(event) => event.preventDefault()}>
    {props.children}
    <Command text={props.action.command} />
    <FormButtons>
      <Submit {...props} />
      {props.blocked && <span class="muted">{props.blocked}</span>}
    </FormButtons>
  </form>
);

function Submit<T>(props: ActionProps<T> & { submit: string }) {
  const { start, button } = useAction(props);
  // Enter in a field also clicks this button
  const submit = ({ currentTarget }: { currentTarget: HTMLButtonElement }): void => {
    if (currentTarget.form?.checkValidity()) start();
  };
  return (
    <button type="submit" class="primary" {...button} onClick={submit}>
      {props.submit}
    </button>
  );
}
