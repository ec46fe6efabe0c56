import { ActionForm } from '../components/action-button.js';
import { Choice, TextField, useField } from '../components/fields.js';
import { Panel } from '../components/layout.js';
import { defineAction, type Action } from '../state/actions.js';
import { nameCluster } from '../state/cluster-name.js';
import { clusters } from '../state/live.js';
import { formatOptions, sh } from '../../../core/text/shell-words.js';

const CKR = 'CKR_DEVICE_ERROR CKR_SESSION_HANDLE_INVALID CKR_USER_NOT_LOGGED_IN CKR_DEVICE_REMOVED';
const S3_ERRORS = 'SlowDown InternalError AccessDenied';

/** By the command's option. The first suggestion is the default, and any other name works too. */
const TARGETS = {
  action: {
    label: 'Action',
    calls: 'kms:Decrypt kms:Encrypt kms:GenerateDataKey kms:Sign kms:DescribeKey s3:GetObject',
    errors: 'ThrottlingException KMSInternalException KMSInvalidStateException',
  },
  call: {
    label: 'Function',
    calls: 'C_Sign C_Decrypt C_Encrypt C_Login C_OpenSession',
    errors: CKR,
  },
  hsm: {
    label: 'Operation',
    calls: '* encrypt decrypt data-key insert login',
    errors: 'CKR_DEVICE_ERROR',
  },
} as const;

const EFFECTS = [
  ['error', 'Fail with an error'],
  ['delay', 'Delay it'],
  ['drop', 'Drop the reply'],
  ['crash', 'Crash the HSM'],
] as const;

const MOMENTS = [
  ['before', 'Before the work'],
  ['after', 'After the work'],
] as const;

type Field = 'target' | 'operation' | 'effect' | 'error' | 'delay' | 'when' | 'nth' | 'times';

/** @param target `action`, `call`, or an HSM's id */
function addFault({
  target,
  operation,
  effect,
  error,
  delay,
  when,
  nth,
  times,
}: Record<Field, string>): Action {
  const isHsm = target.startsWith('hsm-');
  const details = { delay: { ms: Number(delay) }, error: { [isHsm ? 'ckr' : 'code']: error } }[
    effect
  ];
  const counts = { nth: Number(nth), times: Number(times) };
  const rule = { operation, when, ...counts, action: { do: effect, ...details } };
  const flags = [
    formatOptions(isHsm ? { hsm: target, operation } : { [target]: operation }),
    details ? formatOptions({ [effect]: effect === 'delay' ? delay : error }) : ` --${effect}`,
    formatOptions({ when: when === 'before' ? '' : when }),
    formatOptions({ nth: nth === '1' ? '' : nth, times: times === '1' ? '' : times }),
  ];
  const params = { hsm: isHsm ? target : 'application', rule };
  return defineAction(sh`keyspan fault add` + flags.join(''), 'FaultAdd', params);
}

export function AddFault() {
  const target = useField('action');
  const hsms = clusters.value.flatMap((cluster) => {
    const place = clusters.value.length > 1 ? `, ${nameCluster(cluster.id)}` : '';
    const active = cluster.hsms.filter(({ state }) => state === 'ACTIVE');
    return active.map(({ id, az }) => [id, `Inside ${id} (${az})${place}`] as const);
  });
  const choices: (readonly [string, string])[] = [
    ['action', "An application's AWS request"],
    ['call', "An application's PKCS #11 call"],
    ...hsms,
  ];
  const isOffered = choices.some(([one]) => one === target.value);
  return (
    <Panel title="New fault">
      <div class="toolbar">
        <Choice label="Target" choices={choices} whyNot="is not active" {...target} />
      </div>
      {isOffered && <FaultForm key={target.value} target={target.value} />}
    </Panel>
  );
}

function FaultForm({ target }: { target: string }) {
  const kind = target === 'action' || target === 'call' ? target : 'hsm';
  const calls = TARGETS[kind].calls.split(' ');
  const operation = useField(calls[0]);
  const errors = (operation.value.startsWith('s3:') ? S3_ERRORS : TARGETS[kind].errors).split(' ');
  const error = useField(errors[0]);
  const [effect, delay, when] = [useField('error'), useField('5000'), useField('before')];
  const [nth, times] = [useField('1'), useField('1')];
  const fields = Object.entries({ operation, effect, error, delay, when, nth, times });
  const values = Object.fromEntries(fields.map(([name, { value }]) => [name, value.trim()]));
  const numbers = [nth, times, ...(effect.value === 'delay' ? [delay] : [])];
  return (
    <ActionForm
      submit="Add the fault"
      action={addFault({ ...(values as Record<Field, string>), target })}
      blocked={numbers.some(({ value }) => !/^[1-9]\d*$/.test(value)) && 'Enter whole numbers.'}
    >
      <div class="fields">
        <TextField label={TARGETS[kind].label} required suggestions={calls} {...operation} />
        <Choice label="Effect" choices={EFFECTS.slice(0, kind === 'hsm' ? 4 : 3)} {...effect} />
        {effect.value === 'error' && (
          <TextField label="Error" required suggestions={errors} {...error} />
        )}
        {effect.value === 'delay' && <TextField label="Milliseconds" {...delay} />}
        <Choice label="When" choices={MOMENTS} {...when} />
        <TextField label="From call number" {...nth} />
        <TextField label="Times" {...times} />
      </div>
    </ActionForm>
  );
}
