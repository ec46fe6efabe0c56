import type { ComponentChildren as Children } from 'preact';
import { useContext, useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { offer, perform, type Action } from '../state/actions.js';
import { forgetDraftsOf } from '../state/drafts.js';
import { isJustPressed, notePress } from '../state/presses.js';
import { Command } from './command.js';
import { CurrentForm, FormButtons } from './form-buttons.js';

/** A question, and what will happen. */
export type Question = readonly [question: string, consequence: Children];

interface ActionProps<T> {
  readonly action: Action<T>;
  /** called before each attempt, to take the last one's result off the page */
  readonly onStart?: (() => void) | undefined;
  /** not called if the user has gone to another view meanwhile */
  readonly onDone?: ((result: T) => void) | undefined;
  /** why it cannot be used now */
  readonly blocked?: string | false | undefined;
  /** asked first. A function finds out what would be lost, and returns nothing if nothing is */
  readonly confirm?: Question | (() => Promise<Question | undefined>) | undefined;
}

/**
 * Returns the properties of a button that runs an action, the function that a press calls, and the
 * dialog if a question is open.
 */
function useAction<T>(props: ActionProps<T>, verb: Children) {
  const { action, onStart, onDone, blocked, confirm } = props;
  const [isRunning, setRunning] = useState(false);
  // the answer is for the action that was described, even if the page has changed behind it
  const [asked, setAsked] = useState<{ question: Question; action: Action<T>; start(): void }>();
  const hasEntered = useRef(false);
  const form = useContext(CurrentForm);
  const whileRunning = (work: Promise<void>): void => {
    setRunning(true);
    void work.finally(() => setRunning(false));
  };
  const press = (onSuccess?: () => void): void => {
    if (isRunning || blocked || isJustPressed.peek()) return;
    notePress();
    const run = async (): Promise<T> => {
      const result = await action.run();
      onSuccess?.();
      return result;
    };
    const start = (): void => {
      onStart?.();
      whileRunning(perform({ command: action.command, run }, onDone, form));
    };
    const ask = (question: Question | undefined): void =>
      question ? setAsked({ question, action, start }) : start();
    if (typeof confirm !== 'function') return ask(confirm);
    setRunning(true);
    const prepared = confirm().finally(() => setRunning(false));
    const report = () => perform({ command: action.command, run: () => prepared }, undefined, form);
    void prepared.then(ask, report);
  };
  const isUnusable = isRunning || Boolean(blocked);
  const button = {
    // a disabled button would lose the focus, and could not explain itself
    'aria-disabled': isUnusable || isJustPressed.value,
    'aria-description': blocked || action.command,
    'data-looks-usable': !isUnusable || undefined,
    title: blocked || undefined,
    onFocus: () => offer(action),
    // only if the pointer moves onto it: a button that appears under the pointer must not replace
    // the outcome of the one that was just pressed
    onPointerEnter: () => void (hasEntered.current = true),
    onPointerMove: () => {
      if (hasEntered.current) offer(action);
      hasEntered.current = false;
    },
  };
  const answer = (isConfirmed: boolean): void => {
    setAsked(undefined);
    if (isConfirmed) asked?.start();
  };
  const dialog = asked && (
    <Confirmation question={asked.question} command={asked.action.command} answer={answer}>
      {verb}
    </Confirmation>
  );
  return { press, button, dialog };
}

interface ButtonProps<T> extends ActionProps<T> {
  readonly children: Children;
  readonly class?: 'primary' | 'danger' | 'quiet';
  /** the full name for screen readers, if the text does not say what it acts on */
  readonly label?: string;
}

/** A button that runs an action. The command bar shows its command and its outcome. */
export function ActionButton<T>(props: ButtonProps<T>) {
  const { press, button, dialog } = useAction(props, props.children);
  return (
    <>
      <button
        type="button"
        class={props.class}
        aria-label={props.label}
        {...button}
        onClick={() => press()}
      >
        {props.children}
      </button>
      {dialog}
    </>
  );
}

export function Confirmation(props: {
  question: Question;
  command?: string;
  children: Children;
  answer: (isConfirmed: boolean) => void;
}) {
  const dialog = useRef<HTMLDialogElement>(null);
  const id = useId();
  const [question, consequence] = props.question;
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const agree = (): void => {
    if (isJustPressed.peek()) return;
    notePress();
    dialog.current?.close('yes');
  };
  return (
    <dialog
      ref={dialog}
      aria-labelledby={id}
      onClose={() => props.answer(dialog.current?.returnValue === 'yes')}
    >
      <h2 id={id}>{question}</h2>
      <div class="stack">{consequence}</div>
      {props.command && <Command text={props.command} />}
      <div class="row">
        <button type="button" autofocus onClick={() => dialog.current?.close()}>
          Cancel
        </button>
        <button
          type="button"
          class="danger"
          aria-disabled={isJustPressed.value}
          data-looks-usable
          onClick={agree}
        >
          {props.children}
        </button>
      </div>
    </dialog>
  );
}

/** A switch whose action changes it to the other position. */
export function ActionSwitch<T>(
  props: Omit<ActionProps<T>, 'confirm'> & { isOn: boolean; children: Children },
) {
  const { press, button } = useAction(props, props.children);
  return (
    <button
      type="button"
      class="switch"
      role="switch"
      aria-checked={props.isOn}
      {...button}
      onClick={() => press()}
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
  const { press, button, dialog } = useAction(props, props.submit);
  // Enter in a field also clicks this button
  const submit = ({ currentTarget: { form } }: { currentTarget: HTMLButtonElement }): void => {
    if (form?.checkValidity()) press(() => forgetDraftsOf(form));
  };
  return (
    <>
      <button type="submit" class="primary" {...button} onClick={submit}>
        {props.submit}
      </button>
      {dialog}
    </>
  );
}
