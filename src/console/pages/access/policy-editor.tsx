import type { KeyDetails } from '../../../protocol/keyspan/key-actions.js';
import { ActionButton } from '../components/action-button.js';
import { TextArea, TextField, useField } from '../components/fields.js';
import { FormButtons } from '../components/form-buttons.js';
import { ErrorNotice, Panel } from '../components/layout.js';
import type { ApiError } from '../state/api.js';
import { callerAt, kmsAction } from '../state/callers.js';
import { indentPolicy } from '../state/format.js';
import { usePrincipals } from '../state/principals.js';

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
  /** undefined while the text is that of the saved policy */
  readonly draft: string | undefined;
  /** why the draft is not a valid policy */
  readonly error: ApiError | undefined;
  readonly onChange: (draft: string | undefined) => void;
}

export function PolicyEditor({ details: key, draft, error, onChange }: EditorProps) {
  const as = useField();
  const text = draft ?? indentPolicy(key.policy);
  const change = { KeyId: key.id, PolicyName: 'default', Policy: text };
  const unchanged = draft === undefined && 'The policy has not been edited.';
  return (
    <Panel title="Key policy" aside={draft === undefined ? 'Saved' : 'Edited, and not saved'}>
      <TextArea
        label="Edit it, and the decision follows before you save"
        rows={30}
        value={text}
        onInput={onChange}
      />
      <ErrorNotice error={error} />
      <div class="toolbar">
        <TextField
          label="Save as"
          placeholder="the account's root"
          suggestions={usePrincipals(key.account)}
          {...as}
        />
      </div>
      <FormButtons>
        <button
          type="button"
          aria-disabled={draft === undefined}
          onClick={() => onChange(undefined)}
        >
          Discard
        </button>
        <ActionButton
          class="primary"
          action={kmsAction('PutKeyPolicy', change, callerAt(key, as.value))}
          blocked={unchanged}
          onDone={() => onChange(undefined)}
        >
          Save the policy
        </ActionButton>
      </FormButtons>
    </Panel>
  );
}
