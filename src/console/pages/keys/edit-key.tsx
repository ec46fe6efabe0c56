import {
  ALIAS_RULE,
  INVALID_TAG_CHARACTER,
  TAG_CHARACTERS,
  toAliasName,
} from '../../../protocol/aws/key-creation.js';
import type { KeyDetails } from '../../../protocol/keyspan/key-actions.js';
import { ActionButton, ActionForm, type Question } from '../components/action-button.js';
import { EditConflict, useEdit } from '../components/edit.js';
import { Choice, TextField, useField } from '../components/fields.js';
import { Panel } from '../components/layout.js';
import type { Action } from '../state/actions.js';
import { call } from '../state/api.js';
import { callerAt, kmsAction } from '../state/callers.js';
import { link } from '../state/route.js';
import { sh } from '../../../core/text/shell-words.js';

interface Props {
  readonly details: KeyDetails;
}

/** @param operand the last word of the command, which may look like an option */
function change(
  key: KeyDetails,
  [action, params, replaces]: [action: string, params: object, replaces?: string],
  start: string,
  operand?: string,
): Action {
  const { command, run } = kmsAction(action, params, { ...callerAt(key), replaces }, start);
  const last =
    operand === undefined ? '' : (operand.startsWith('-') ? ' --' : '') + sh` ${operand}`;
  return { command: command + last, run };
}

export function EditKey({ details }: Props) {
  const part = useField('Aliases');
  const Form = FORMS[part.value as keyof typeof FORMS];
  return (
    <Panel title="Edit">
      <div class="toolbar">
        <Choice label="Setting" choices={Object.keys(FORMS)} {...part} />
      </div>
      <Form details={details} />
    </Panel>
  );
}

const Removals = (props: {
  items: readonly (readonly [string, Action, Question?])[];
  onDone?: () => void;
}) => (
  <ul class="copies">
    {props.items.map(([name, action, question]) => (
      <li key={name}>
        <code>{name}</code>
        <ActionButton
          class="quiet"
          label={`Remove ${name}`}
          action={action}
          confirm={question}
          onDone={props.onDone}
        >
          Remove
        </ActionButton>
      </li>
    ))}
  </ul>
);

function Aliases({ details: key }: Props) {
  const field = useField();
  const typed = field.value.trim();
  const name = toAliasName(typed);
  const params = { AliasName: name, TargetKeyId: key.arn };
  const remove = (AliasName: string) =>
    [
      AliasName,
      change(key, ['DeleteAlias', { AliasName }, key.id], 'keyspan key alias remove', AliasName),
      [`Remove ${AliasName}?`, 'Requests that name the key by this alias will fail.'],
    ] as const;
  // the address may name the key by the alias that is gone
  const stay = (): void => location.replace(link('keys', { key: key.arn }));
  return (
    <ActionForm
      submit="Add the alias"
      action={change(
        key,
        ['CreateAlias', params],
        sh`keyspan key alias add ${key.id}`,
        name ?? 'NAME',
      )}
      onDone={field.reset}
    >
      {key.aliases.length > 0 && <Removals items={key.aliases.map(remove)} onDone={stay} />}
      <div class="fields">
        <TextField
          label="New alias"
          required
          problem={typed !== '' && !name && `An alias must be ${ALIAS_RULE}.`}
          {...field}
        />
      </div>
    </ActionForm>
  );
}

const checkTag = (text: string): string | false =>
  INVALID_TAG_CHARACTER.test(text) && `A tag can have only ${TAG_CHARACTERS}`;

function Tags({ details: key }: Props) {
  const [name, value] = [useField(), useField()];
  const params = { KeyId: key.arn, Tags: [{ TagKey: name.value, TagValue: value.value }] };
  const items = Object.entries(key.tags).map(([tag, text]) => {
    const request = { KeyId: key.arn, TagKeys: [tag] };
    return [
      `${tag}=${text}`,
      change(key, ['UntagResource', request], sh`keyspan key untag ${key.id}`, tag),
      [`Remove the tag ${tag}?`, 'Policies that test it may then allow or deny other requests.'],
    ] as const;
  });
  // `key tag` ends the name at the first equals sign
  const set = name.value.includes('=')
    ? kmsAction('TagResource', params, callerAt(key))
    : change(
        key,
        ['TagResource', params],
        sh`keyspan key tag ${key.id}`,
        `${name.value}=${value.value}`,
      );
  const askToReplace = async (): Promise<Question | undefined> => {
    const { tags } = await call('KeyShow', { key: key.arn });
    if (!Object.hasOwn(tags, name.value) || tags[name.value] === value.value) return undefined;
    return [`Replace the tag ${name.value}?`, `Its value is now "${tags[name.value]}".`];
  };
  return (
    <ActionForm
      submit="Set the tag"
      action={set}
      confirm={askToReplace}
      onDone={() => [name, value].forEach((field) => field.reset())}
    >
      {items.length > 0 && <Removals items={items} />}
      <div class="fields">
        <TextField label="Tag name" required problem={checkTag(name.value)} {...name} />
        <TextField label="Tag value" problem={checkTag(value.value)} {...value} />
      </div>
    </ActionForm>
  );
}

function Description({ details: key }: Props) {
  const edit = useEdit(key, 'description');
  const params = { KeyId: key.arn, Description: edit.value };
  const start = sh`keyspan key description ${key.id}`;
  const save = change(key, ['UpdateKeyDescription', params, edit.base], start, edit.value);
  return (
    <ActionForm submit="Save the description" action={edit.saveWith(save)}>
      <EditConflict edit={edit} noun="description" />
      <TextField label="New description" value={edit.value} onInput={edit.onInput} />
    </ActionForm>
  );
}

function Rotation({ details: key }: Props) {
  const days = useField(String(key.rotation?.periodDays ?? 365));
  const params = { KeyId: key.arn, RotationPeriodInDays: Number(days.value) };
  const isPeriod =
    /^\d+$/.test(days.value.trim()) &&
    params.RotationPeriodInDays >= 90 &&
    params.RotationPeriodInDays <= 2_560;
  const canRotate = key.spec === 'SYMMETRIC_DEFAULT' && key.origin === 'AWS_KMS';
  if (!canRotate) {
    return <p class="muted">KMS rotates only symmetric encryption keys whose material it made.</p>;
  }
  const off = change(
    key,
    ['DisableKeyRotation', { KeyId: key.arn }],
    sh`keyspan key rotate ${key.id} --off`,
  );
  return (
    <ActionForm
      submit="Rotate automatically"
      action={change(
        key,
        ['EnableKeyRotation', params],
        sh`keyspan key rotate ${key.id} --every ${days.value.trim()}`,
      )}
      onDone={days.reset}
    >
      {key.rotation && <Removals items={[[`every ${key.rotation.periodDays} days`, off]]} />}
      <div class="fields">
        <TextField
          label="Days between rotations"
          problem={!isPeriod && 'Enter a whole number from 90 to 2560.'}
          {...days}
        />
      </div>
    </ActionForm>
  );
}

const FORMS = { Aliases, Tags, Description, Rotation };
