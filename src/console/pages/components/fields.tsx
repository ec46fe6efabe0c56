import type { ComponentChildren } from 'preact';
import { useContext, useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { failure } from '../state/actions.js';
import { forgetDraft, keepDraft, nameDraft, readDraft } from '../state/drafts.js';
import { hasHiddenCharacters } from '../state/visible-text.js';
import { formatError, PanelTitle } from './layout.js';
import { Mark } from './status.js';

export interface Bound {
  readonly value: string;
  readonly onInput: (value: string) => void;
  /** if present, any other value is kept as a draft, unless the field is a password's */
  readonly initial?: string | undefined;
}

/**
 * Returns the properties of a field whose value survives a visit to another page. It follows
 * `initial` until something is entered. `reset` goes back to that, unless the text has changed.
 */
export function useField(initial = ''): Bound & { readonly reset: () => void } {
  const [entered, onInput] = useState<string>();
  const reset = (): void => onInput((now) => (now === entered ? undefined : now));
  return { value: entered ?? initial, onInput, initial, reset };
}

/** Like `useField`, for a choice from a list that changes. It stays with its first suggestion. */
export function useChoice(suggested: string | undefined): Bound {
  const first = useRef(suggested);
  first.current ??= suggested;
  return useField(first.current);
}

/** Like `useField`, for a text that may be secret, or must be typed again each time. */
export const useUnsavedField = (initial = ''): Bound => ({
  ...useField(initial),
  initial: undefined,
});

export interface FieldProps extends Bound {
  readonly label: string;
  readonly placeholder?: string;
  readonly required?: boolean;
  /** a message that says what is wrong with the value. The field's form is then not sent */
  readonly problem?: string | false | undefined;
}

const NO_CORRECTIONS = { spellcheck: false, autocapitalize: 'off', autocomplete: 'off' } as const;

/**
 * Returns the properties that all controls have, and the error to show below one.
 * @param basis what a draft is a change of. It is not restored on another basis
 */
function useControl<E extends HTMLInputElement | HTMLTextAreaElement | HTMLSelectElement>(
  { label, value, onInput, initial, problem }: FieldProps,
  basis = initial ?? '',
) {
  const [id, errorId] = [useId(), useId()];
  const ref = useRef<E>(null);
  const panel = useContext(PanelTitle);
  const draft = initial === undefined ? undefined : nameDraft(panel, label, basis);
  useLayoutEffect(() => {
    const kept = draft && readDraft(draft);
    if (kept !== undefined) onInput(kept);
  }, [draft]);
  const shown = useRef(value);
  useLayoutEffect(() => {
    if (draft === undefined || value === shown.current) return;
    shown.current = value;
    if (value === initial) forgetDraft(draft);
    else keepDraft(draft, value);
  }, [value]);
  useLayoutEffect(() => ref.current?.setCustomValidity(problem || ''), [problem]);
  const refusal = failure.value?.error.field === label ? failure.value.error : undefined;
  const text = problem || (refusal && formatError(refusal));
  const control = {
    id,
    ref,
    value,
    'aria-invalid': text ? true : undefined,
    'aria-describedby': text ? errorId : undefined,
    'data-draft': draft && encodeURIComponent(draft),
    onInput: ({ currentTarget }: { currentTarget: E }) => {
      // whichever field the error has blamed, it was about a request with other values
      if (failure.value?.form ?? failure.value?.error.field) failure.value = undefined;
      onInput(currentTarget.value);
    },
  };
  const error = text && (
    <span id={errorId} role="alert">
      <Mark tone="bad">{text}</Mark>
    </span>
  );
  return { control, error };
}

/** A field must keep its value as it is, so the lines that hide something are repeated below it. */
function HiddenCharacters({ value }: { value: string }) {
  const lines = value.split(/\r?\n/).filter(hasHiddenCharacters);
  return lines.length > 0 ? (
    <Mark tone="warn">
      Has hidden characters: <code>{lines.join(' … ')}</code>
    </Mark>
  ) : null;
}

interface TextFieldProps extends FieldProps {
  readonly type?: 'password' | 'search';
  readonly suggestions?: readonly string[];
  /** only screen readers are told the label */
  readonly isCompact?: boolean;
}

export function TextField(props: TextFieldProps) {
  const { label, placeholder, required, suggestions, isCompact, type = 'text' } = props;
  const isPassword = type === 'password';
  const initial = isPassword ? undefined : props.initial;
  const { control, error } = useControl<HTMLInputElement>({ ...props, initial });
  const [isShown, setShown] = useState(false);
  const listId = useId();
  const kind: object = { type: isShown ? 'text' : type, list: suggestions && listId };
  const input = <input {...NO_CORRECTIONS} {...{ placeholder, required }} {...control} {...kind} />;
  return (
    <div class="field">
      <label for={control.id} class={isCompact ? 'unseen' : undefined}>
        {label}
      </label>
      {isPassword ? <Password {...{ label, isShown, setShown }}>{input}</Password> : input}
      {suggestions && (
        <datalist id={listId}>
          {suggestions.map((value) => (
            <option
              key={value}
              value={value}
              label={hasHiddenCharacters(value) ? value : undefined}
            />
          ))}
        </datalist>
      )}
      {error}
      {(!isPassword || isShown) && <HiddenCharacters value={props.value} />}
    </div>
  );
}

const Password = (props: {
  label: string;
  isShown: boolean;
  setShown: (isShown: boolean) => void;
  children: ComponentChildren;
}) => (
  <div class="password">
    {props.children}
    <button type="button" class="quiet" onClick={() => props.setShown(!props.isShown)}>
      {props.isShown ? 'Hide' : 'Show'}
      <span class="unseen"> {props.label}</span>
    </button>
  </div>
);

/** Its error comes first, because below a tall field it would be out of sight. */
export function TextArea(props: FieldProps & { rows: number; children?: ComponentChildren }) {
  const { label, placeholder, required, rows } = props;
  const { control, error } = useControl<HTMLTextAreaElement>(props);
  return (
    <div class="field">
      <label for={control.id}>{label}</label>
      {error}
      <textarea {...NO_CORRECTIONS} {...{ placeholder, required, rows }} {...control} />
      {props.children}
      <HiddenCharacters value={props.value} />
    </div>
  );
}

interface ChoiceProps extends FieldProps {
  /** values, or values with their texts */
  readonly choices: readonly (string | readonly [string, string])[];
  /** ends the message about a value that is not among them */
  readonly whyNot?: string;
}

/** A value that is not offered leaves the field empty, and its form is not sent. */
export function Choice({ whyNot = 'is no longer available', ...props }: ChoiceProps) {
  const choices = props.choices.map((one) => (typeof one === 'string' ? [one, one] : one));
  const isOffered = choices.some(([offered]) => offered === props.value);
  const problem = isOffered ? props.problem : `${props.value} ${whyNot}. Choose another.`;
  // a draft outlasts a change of the suggestion
  const { control, error } = useControl<HTMLSelectElement>({ ...props, problem }, '');
  return (
    <div class="field">
      <label for={control.id}>{props.label}</label>
      <select {...control} value={isOffered ? props.value : ''}>
        {!isOffered && <option value="" disabled hidden />}
        {choices.map(([value, text]) => (
          <option key={value} value={value}>
            {text}
          </option>
        ))}
      </select>
      {error}
    </div>
  );
}

export const Checkbox = (props: {
  label: string;
  checked: boolean;
  onChange: (checked: boolean) => void;
}) => (
  <label class="checkbox">
    <input
      type="checkbox"
      checked={props.checked}
      onChange={(event) => props.onChange(event.currentTarget.checked)}
    />
    {props.label}
  </label>
);
