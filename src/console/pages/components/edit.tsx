// Editing a saved text that someone else may change meanwhile.
import { useState } from 'preact/hooks';
import { failure, type Action } from '../state/actions.js';
import { ApiError } from '../state/api.js';
import { forgetDraft, keepDraft, readDraft } from '../state/drafts.js';
import { CodeBlock, Notice } from './layout.js';

interface Draft {
  /** what was saved when the edit began */
  readonly base: string;
  readonly text: string;
}

export interface Edit {
  readonly value: string;
  readonly saved: string;
  readonly base: string;
  readonly isEdited: boolean;
  readonly onInput: (text: string) => void;
  readonly discard: () => void;
  /** lets the edit replace what is saved now */
  readonly rebase: () => void;
}

/** @param name says what is edited, on any page */
export function useEdit(name: string, saved: string): Edit {
  const [, redraw] = useState({});
  const kept = JSON.parse(readDraft(name) ?? 'null') as Draft | null;
  const draft = kept?.text === saved ? null : kept;
  const { base = saved, text = saved } = draft ?? {};
  const change = (changed: Draft | undefined): void => {
    if (changed && changed.text !== saved) keepDraft(name, JSON.stringify(changed));
    else forgetDraft(name);
    // it was about another text
    failure.value = undefined;
    redraw({});
  };
  return {
    value: text,
    saved,
    base,
    isEdited: draft !== null,
    onInput: (typed) => change({ base, text: typed }),
    discard: () => change(undefined),
    rebase: () => change({ base: saved, text }),
  };
}

/**
 * Saves an edit only if the text that it began with is still there.
 * @param read reads that text afresh
 */
export const unlessChanged = (edit: Edit, read: () => Promise<string>, save: Action): Action => ({
  command: save.command,
  run: async () => {
    if ((await read()) !== edit.base) {
      throw new ApiError(
        'KeyspanRefused',
        'It was changed elsewhere, so nothing was saved. Choose a version above the field.',
      );
    }
    await save.run();
    edit.discard();
  },
});

/** Shows nothing unless the saved text has changed since the edit began. */
export const EditConflict = ({ edit, noun }: { edit: Edit; noun: string }) =>
  edit.base === edit.saved ? null : (
    <Notice tone="warn" role="alert">
      <div class="stack">
        <p>Someone has changed the {noun} since you began to edit it. It now reads:</p>
        <CodeBlock label={`The saved ${noun}`} text={edit.saved} />
        <div class="row">
          <button type="button" onClick={edit.discard}>
            Take theirs
          </button>
          <button type="button" onClick={edit.rebase}>
            Let mine replace it
          </button>
        </div>
      </div>
    </Notice>
  );
