import { failure, shownCommand } from '../state/actions.js';
import { CopyButton } from './command.js';
import { ErrorNotice } from './layout.js';
import { Mark } from './status.js';

const PHASES = {
  offered: null,
  running: <Mark tone="busy">Running</Mark>,
  done: <Mark tone="yes">Done</Mark>,
  failed: <Mark tone="bad">Failed</Mark>,
};

/**
 * The strip at the bottom of every page, with a button's command and its outcome. It shows the
 * errors that no form does.
 */
export function CommandBar() {
  const shown = shownCommand.value;
  return (
    <footer class="command-bar">
      {failure.value && !failure.value.form?.value && (
        <div class="failure">
          <ErrorNotice error={failure.value.error} />
          <button type="button" onClick={() => (failure.value = undefined)}>
            Dismiss
          </button>
        </div>
      )}
      <div class="command-line">
        {shown ? (
          <code title={shown.command}>{shown.command}</code>
        ) : (
          <span class="muted">
            A button that makes a change shows its command here. Press C to copy that.
          </span>
        )}
        <span role="status">{shown && PHASES[shown.phase]}</span>
        {shown && (
          <CopyButton text={shown.command} what="the command of the last button" shortcut="c" />
        )}
      </div>
    </footer>
  );
}
