import { ActionForm } from '../components/action-button.js';
import { TextField, useField } from '../components/fields.js';
import { Panel } from '../components/layout.js';
import { nameFields, type Action } from '../state/actions.js';
import { ApiError, call } from '../state/api.js';
import { link } from '../state/route.js';
import { withOperand } from '../../../core/text/shell-words.js';

const FIELDS = {
  'tokens.0.label': 'The label',
  'tokens.0.pin': 'The user PIN',
  'tokens.0.soPin': "The security officer's PIN",
};

/** Its result is the new token's serial number. */
const createToken = (label: string, pin: string, soPin: string): Action<string | undefined> => ({
  command:
    'keyspan token create ' +
    withOperand(label || 'LABEL', '--pin "$PIN"' + (soPin && ' --so-pin "$SO_PIN"')),
  run: async () => {
    const find = async () =>
      (await call('TokenList', {})).tokens.find((one) => one.label === label);
    if (await find()) throw new ApiError('KeyspanRefused', 'A token with this label exists.');
    // unlike TokenCreate, this lets `keyspan env` name the token and its PIN
    const tokens = [{ label, pin, soPin: soPin || pin }];
    const { made } = await call('TokenSeed', { tokens }).catch(nameFields(FIELDS));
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
          <TextField label="Label" required {...label} />
          <TextField label="User PIN" required type="password" {...pin} />
          <TextField
            label="Security officer's PIN"
            type="password"
            placeholder="By default the user PIN"
            {...soPin}
          />
        </div>
      </ActionForm>
    </Panel>
  );
}
