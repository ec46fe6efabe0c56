import type { ConsoleRequest } from '../../../protocol/console/api.js';
import { Checkbox, TextField } from '../components/fields.js';
import { params, setParams } from '../state/route.js';

/** Each has its parameter in the address, a label and a placeholder. */
const FIELDS = [
  ['key', 'Key', 'Alias, id or ARN'],
  ['action', 'Action', 'Such as Encrypt'],
  ['caller', 'Caller', 'Such as role/billing'],
  ['text', 'Text anywhere in a record', 'Words, or parts'],
] as const;

/** Each has its parameter in the address, a label, and its value while it is checked. */
const SWITCHES = [
  ['denied', 'Only denials', 'only'],
  ['errors', 'Only errors and denials', 'only'],
  ['load', 'Include generated load', 'shown'],
] as const;

export function readSearch(): ConsoleRequest<'AuditSearch'> {
  const { key = '', action = '', caller = '', text = '', denied, errors, load } = params.value;
  return {
    key: key.trim(),
    action: action.trim(),
    caller: caller.trim(),
    text,
    deniedOnly: Boolean(denied),
    errorsOnly: Boolean(errors),
    withoutLoad: !load,
  };
}

export const Filters = () => (
  <div class="stack">
    <div class="fields audit-filters">
      {FIELDS.map(([name, label, placeholder]) => (
        <TextField
          key={name}
          label={label}
          type="search"
          placeholder={placeholder}
          value={params.value[name] ?? ''}
          onInput={(value) => setParams({ [name]: value })}
        />
      ))}
    </div>
    <div class="toolbar">
      {SWITCHES.map(([name, label, value]) => (
        <Checkbox
          key={name}
          label={label}
          checked={Boolean(params.value[name])}
          onChange={(isOn) => setParams({ [name]: isOn ? value : '' })}
        />
      ))}
    </div>
  </div>
);
