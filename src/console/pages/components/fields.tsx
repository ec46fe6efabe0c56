import { useId, useState } from 'preact/hooks';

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

export function TextField(
  props: FieldProps & { type?: 'password' | 'search'; suggestions?: readonly string[] },
) {
  const { label, onInput, suggestions, type = 'text', ...rest } = props;
  const id = useId();
  const kind: object = { type, list: suggestions && id };
  return (
    <label class="field">
      <span>{label}</span>
      <input
        {...NO_CORRECTIONS}
        {...rest}
        {...kind}
        onInput={(event) => onInput(event.currentTarget.value)}
      />
      {suggestions && (
        <datalist id={id}>
          {suggestions.map((value) => (
            <option key={value} value={value} />
          ))}
        </datalist>
      )}
    </label>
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
