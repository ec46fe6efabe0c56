import { ActionForm } from '../components/action-button.js';
import { TextField, useField } from '../components/fields.js';
import { Panel } from '../components/layout.js';
import type { Action } from '../state/actions.js';
import { ApiError, call } from '../state/api.js';
import { link } from '../state/route.js';
import { PKCS11_LIMITS } from '../../../core/limits/pkcs11.js';
import { withOperand } from '../../../core/text/shell-words.js';

const LABEL_MAX_BYTES = 32;
const { partition_pin_min_bytes: PIN_MIN, partition_pin_max_bytes: PIN_MAX } = PKCS11_LIMITS;

const countBytes = (text: string): number => new TextEncoder().encode(text).length;

const checkLabel = (label: string): string | false =>
  (countBytes(label) > LABEL_MAX_BYTES || label.endsWith(' ')) &&
  `A label has up to ${LABEL_MAX_BYTES} bytes, and does not end in a space.`;

const checkPin = (pin: string): string | false =>
  pin !== '' &&
  (countBytes(pin) < PIN_MIN || countBytes(pin) > PIN_MAX) &&
  `A PIN has ${PIN_MIN} to ${PIN_MAX} bytes.`;

/** Its result is the new token's serial number. */
const createToken = (label: string, pin: string, soPin: string): Action<string | undefined> => ({
  command:
    'keyspan token create ' +
    withOperand(label || 'LABEL', '--pin "$PIN"' + (soPin && ' --so-pin "$SO_PIN"')),
  run: async () => {
    const find = async () =>
      (await call('TokenList', {})).tokens.find((one) => one.label === label);
    if (await find())
      throw new ApiError('KeyspanRefused', 'A token with this label exists.', 'Label');
    // unlike TokenCreate, this lets `keyspan env` name the token and its PIN
    const tokens = [{ label, pin, soPin: soPin || pin }];
    const { made } = await call('TokenSeed', { tokens });
    if (made === 0) throw new ApiError('KeyspanRefused', 'No HSM can serve a new token now.');
    return (await find())?.serial;
  },
});

export function CreateToken() {
  const [label, pin, soPin] = [useField(), useField(), useField()];
  return (
    <Panel title="New token">
      <ActionForm
        submit="Create the token"
        action={createToken(label.value, pin.value, soPin.value)}
        onDone={(token) => (location.hash = link('tokens', { token }))}
      >
        <div class="fields">
          <TextField label="Label" required problem={checkLabel(label.value)} {...label} />
          <TextField
            label="User PIN"
            required
            type="password"
            problem={checkPin(pin.value)}
            {...pin}
          />
          <TextField
            label="Security officer's PIN"
            type="password"
            placeholder="By default the user PIN"
            problem={checkPin(soPin.value)}
            {...soPin}
          />
        </div>
      </ActionForm>
    </Panel>
  );
}
