// One gesture causes one action, although the first click may change what is under the pointer.
import { signal } from '@preact/signals';

/** Two clicks or keystrokes within this time are taken for one. */
const DOUBLE_PRESS_MS = 400;

/** No button starts an action while this is true. */
export const isJustPressed = signal(false);

export function notePress(): void {
  isJustPressed.value = true;
  setTimeout(() => (isJustPressed.value = false), DOUBLE_PRESS_MS);
}

/**
 * Drops the second click of a double click, however slow the system lets that be. A control with
 * `data-repeatable`, such as a pager's, takes each click.
 */
export function ignoreDoubleClicks(): void {
  const drop = (event: MouseEvent): void => {
    const control = (event.target as Element).closest('button, a, summary');
    if (event.detail < 2 || !control || control.hasAttribute('data-repeatable')) return;
    event.preventDefault();
    event.stopPropagation();
  };
  addEventListener('click', drop, { capture: true });
  // a key that is held down would click again and again
  const dropRepeat = (event: KeyboardEvent): void => {
    const isText = event.target instanceof HTMLTextAreaElement;
    if (event.repeat && event.key === 'Enter' && !isText) event.preventDefault();
  };
  addEventListener('keydown', dropRepeat, { capture: true });
}
