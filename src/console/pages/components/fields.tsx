import { useId, useState } from 'preact/hooks';
import { hasHiddenCharacters } from '../state/visible-text.js';
import { Mark } from './status.js';

interface Bound {
  readonly value: string;
  readonly onInput: (value: string) => void;
}

/** Returns the properties of a field whose value the component keeps. */
export function useField(initial = ''): Bound {
  const [value, onInput] = useState(initial);
  return { value, onInput };
}

interface FieldProps extends Bound {
  readonly label: string;
  readonly placeholder?: string;
  readonly required?: boolean;
}

const NO_CORRECTIONS = { spellcheck: false, autocapitalize: 'off', autocomplete: 'off' } as const;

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
  const { label, onInput, suggestions, isCompact, type = 'text', ...rest } = props;
  const [id, listId] = [useId(), useId()];
  const kind: object = { type, list: suggestions && listId };
  return (
    <div class="field">
      <label for={id} class={isCompact ? 'unseen' : undefined}>
        {label}
      </label>
      <input
        id={id}
        {...NO_CORRECTIONS}
        {...rest}
        {...kind}
        onInput={(event) => onInput(event.currentTarget.value)}
      />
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
      {type !== 'password' && <HiddenCharacters value={props.value} />}
    </div>
  );
}

export function TextArea({ label, onInput, ...rest }: FieldProps & { rows: number }) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <textarea
        id={id}
        {...NO_CORRECTIONS}
        {...rest}
        onInput={(event) => onInput(event.currentTarget.value)}
      />
      <HiddenCharacters value={rest.value} />
    </div>
  );
}

/** @param props.choices values, or values with their texts */
export function Choice(
  props: FieldProps & { choices: readonly (string | readonly [string, string])[] },
) {
  const choices = props.choices.map((one) => (typeof one === 'string' ? [one, one] : one));
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{props.label}</label>
      <select
        id={id}
        value={props.value}
        onChange={(event) => props.onInput(event.currentTarget.value)}
      >
        {choices.map(([value, text]) => (
          <option key={value} value={value}>
            {text}
          </option>
        ))}
      </select>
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
