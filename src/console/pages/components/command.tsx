import { useEffect, useLayoutEffect, useState } from 'preact/hooks';
import { reveal } from '../state/visible-text.js';

/** Copies a text as the page shows it. */
async function copyText(original: string): Promise<void> {
  const text = reveal(original);
  // the Clipboard API is missing on plain HTTP from another machine
  if (isSecureContext) return await navigator.clipboard.writeText(text);
  const fill = (event: ClipboardEvent): void => {
    event.clipboardData?.setData('text/plain', text);
    event.preventDefault();
  };
  document.addEventListener('copy', fill, { once: true });
  document.execCommand('copy');
}

interface CopyProps {
  readonly text: string;
  readonly what: string;
  /** shows what it copies, which otherwise only screen readers are told */
  readonly isNamed?: boolean;
  /** a letter that presses it, unless a field has the focus */
  readonly shortcut?: string;
}

export function CopyButton({ text, what, isNamed, shortcut }: CopyProps) {
  const [outcome, setOutcome] = useState<string>();
  useEffect(() => {
    if (outcome === undefined) return undefined;
    const timer = setTimeout(() => setOutcome(undefined), 1_500);
    return () => clearTimeout(timer);
  }, [outcome]);
  const copy = (): void =>
    void copyText(text).then(
      () => setOutcome('Copied'),
      () => setOutcome('Not allowed'),
    );
  useLayoutEffect(() => {
    if (shortcut === undefined) return undefined;
    const listen = ({ key, target, ctrlKey, metaKey, altKey }: KeyboardEvent): void => {
      const isTyping = (target as Element).closest('input, textarea, select') !== null;
      if (key.toLowerCase() === shortcut && !isTyping && !ctrlKey && !metaKey && !altKey) copy();
    };
    addEventListener('keydown', listen);
    return () => removeEventListener('keydown', listen);
  }, [shortcut, text]);
  return (
    <button type="button" class="quiet copy" aria-live="polite" onClick={copy}>
      {outcome ?? 'Copy'}
      <span class={isNamed ? undefined : 'unseen'}> {what}</span>
    </button>
  );
}

/** A shell command to copy. A prompt is shown before it, but is not copied. */
export const Command = ({ text, prompt }: { text: string; prompt?: string }) => (
  <div class="command">
    <code tabIndex={0}>
      {prompt && <span class="prompt">{prompt}</span>}
      {/* a line may break between words, but not at the hyphens inside them */}
      {reveal(text)
        .split(/(\s+)/)
        .map((part, at) => (at % 2 === 0 ? <span key={at}>{part}</span> : part))}
    </code>
    <CopyButton text={text} what="the command" />
  </div>
);
