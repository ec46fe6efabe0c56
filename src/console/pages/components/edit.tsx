// Editing a key's policy or description, which someone else may change meanwhile.
import { useRef, useState } from 'preact/hooks';
import type { KeyDetails } from '../../../protocol/keyspan/key-actions.js';
import { failure, type Action } from '../state/actions.js';
import { keepJsonDraft, readJsonDraft } from '../state/drafts.js';
import { indentPolicy } from '../state/format.js';
import { isJustPressed, notePress } from '../state/presses.js';
import { Confirmation } from './action-button.js';
import { CodeBlock, Notice } from './layout.js';

interface Draft {
  /** what was stored when the edit began */
  readonly base: string;
  readonly text: string;
}

export interface Edit {
  readonly value: string;
  /** what is stored now, laid out as in the editor */
  readonly saved: string;
  /** the stored text that the edit replaces. A save must pass it to the daemon as `replaces` */
  readonly base: string;
  readonly isEdited: boolean;
  readonly hasConflict: boolean;
  readonly onInput: (text: string) => void;
  readonly discard: () => void;
  /** lets the edit replace what is saved now */
  readonly rebase: () => void;
  /** After the action has stored `value`, only what was typed meanwhile remains a draft. */
  readonly saveWith: (save: Action) => Action;
}

export function useEdit(key: KeyDetails | undefined, field: 'policy' | 'description'): Edit {
  const [, redraw] = useState({});
  const name = `${field} of ${key?.arn}`;
  // the last save stands in for the key's text until the key has been read again
  const latest = useRef<{ key: typeof key; written?: string }>({ key });
  if (latest.current.key !== key) latest.current = { key };
  const stored = latest.current.written ?? key?.[field] ?? '';
  const saved = key && field === 'policy' ? indentPolicy(stored) : stored;
  const readKept = () => readJsonDraft(name) as Draft | undefined;
  const kept = readKept();
  const draft = kept?.text === saved ? undefined : kept;
  const { base = stored, text = saved } = draft ?? {};
  const keep = (changed: Draft | undefined): void => {
    keepJsonDraft(name, changed);
    // it was about another text
    failure.value = undefined;
    redraw({});
  };
  const noteSaved = (): void => {
    if (latest.current.key?.arn === key?.arn) latest.current.written = text;
    const typed = readKept()?.text ?? text;
    keep(typed === text ? undefined : { base: text, text: typed });
  };
  return {
    value: text,
    saved,
    base,
    isEdited: draft !== undefined,
    hasConflict: base !== stored,
    onInput: (typed) => keep(typed === saved ? undefined : { base, text: typed }),
    discard: () => keep(undefined),
    rebase: () => keep({ base: stored, text }),
    saveWith: ({ command, run }) => ({ command, run: () => run().then(noteSaved) }),
  };
}

export function DiscardButton({ edit, children }: { edit: Edit; children: string }) {
  const [isAsking, setAsking] = useState(false);
  const ask = (): void => {
    if (!edit.isEdited || isJustPressed.peek()) return;
    notePress();
    setAsking(true);
  };
  const answer = (isConfirmed: boolean): void => {
    setAsking(false);
    if (isConfirmed) edit.discard();
  };
  return (
    <>
      <button
        type="button"
        aria-disabled={!edit.isEdited || isJustPressed.value}
        data-looks-usable={edit.isEdited || undefined}
        onClick={ask}
      >
        {children}
      </button>
      {isAsking && (
        <Confirmation question={['Discard your edit?', 'Its text will be lost.']} answer={answer}>
          Discard
        </Confirmation>
      )}
    </>
  );
}

/** Shows nothing unless the saved text has changed since the edit began. */
export const EditConflict = ({ edit, noun }: { edit: Edit; noun: string }) =>
  !edit.hasConflict ? null : (
    <Notice tone="warn" role="alert">
      <div class="stack">
        <p>Someone has changed the {noun} since you began to edit it. It now reads:</p>
        <CodeBlock label={`The saved ${noun}`} text={edit.saved} />
        <div class="row">
          <DiscardButton edit={edit}>Take theirs</DiscardButton>
          <button type="button" onClick={edit.rebase}>
            Let mine replace it
          </button>
        </div>
      </div>
    </Notice>
  );
