import type { PolicyExplanation } from '../../../protocol/aws/policy-explanation.js';
import type { KeyDetails } from '../../../protocol/keyspan/key-actions.js';
import { ActionButton } from '../components/action-button.js';
import { DiscardButton, EditConflict, type Edit } from '../components/edit.js';
import { TextArea, TextField, useField } from '../components/fields.js';
import { FormButtons } from '../components/form-buttons.js';
import { CodeBlock, formatError, Panel } from '../components/layout.js';
import { callerAt, kmsAction } from '../state/callers.js';
import { usePrincipals } from '../state/principals.js';
import type { Query } from '../state/query.js';

/** Text that is not a JSON object stays as it is, and the editor shows what is wrong with it. */
export function addStatement(policy: string, statement: object): string {
  try {
    const document = JSON.parse(policy) as { Statement?: unknown };
    return JSON.stringify(
      { ...document, Statement: [document.Statement ?? [], statement].flat() },
      null,
      2,
    );
  } catch {
    return policy;
  }
}

interface EditorProps {
  readonly details: KeyDetails;
  readonly edit: Edit;
  /** the explanation under the text of the editor */
  readonly checked: Query<PolicyExplanation>;
}

export function PolicyEditor({ details: key, edit, checked }: EditorProps) {
  const as = useField();
  const principals = usePrincipals(key.account);
  if (key.manager === 'AWS') {
    return (
      <Panel title="Key policy" aside="AWS manages it">
        <CodeBlock label="Key policy" text={edit.value} />
      </Panel>
    );
  }
  const change = { KeyId: key.id, PolicyName: 'default', Policy: edit.value };
  const options = { ...callerAt(key, as.value), replaces: edit.base };
  const save = edit.saveWith(kmsAction('PutKeyPolicy', change, options));
  // the last error stays until the next is known, or the text would jump with each keystroke
  const problem = checked.error && formatError(checked.error);
  return (
    <Panel title="Key policy" aside={edit.isEdited ? 'Edited, and not saved' : 'Saved'}>
      <EditConflict edit={edit} noun="policy" />
      <TextArea
        label="Edit it, and the decision follows before you save"
        rows={30}
        value={edit.value}
        onInput={edit.onInput}
        problem={problem}
      />
      <div class="toolbar">
        <TextField
          label="Save as"
          placeholder="the account's root"
          suggestions={principals}
          {...as}
        />
      </div>
      <FormButtons>
        <DiscardButton edit={edit}>Discard</DiscardButton>
        <ActionButton
          class="primary"
          action={save}
          blocked={(!edit.isEdited && 'The policy has not been edited.') || problem}
        >
          Save the policy
        </ActionButton>
      </FormButtons>
    </Panel>
  );
}
