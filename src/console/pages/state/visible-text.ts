import { options, type VNode } from 'preact';
import { printableLines } from '../../../core/text/printable-text.js';

/** The attributes that a browser shows, or that a screen reader speaks. */
const PRESENTED = ['title', 'alt', 'label', 'placeholder', 'aria-label', 'aria-description'];

/** Escapes invisible and direction-changing characters as the command line does. */
export const reveal = (text: string): string => printableLines(text.replaceAll('\r\n', '\n'));

export const hasHiddenCharacters = (text: string): boolean =>
  reveal(text) !== text.replaceAll('\r\n', '\n');

/** Passes everything that Preact draws through `reveal`, so that no page can forget to. */
export function revealAllText(): void {
  const next = options.vnode?.bind(options);
  options.vnode = (node) => {
    revealNode(node);
    next?.(node);
  };
}

function revealNode(node: VNode | { type: null; props: unknown }): void {
  // a text node has no type, and its text in place of properties
  if (typeof node.props === 'string') node.props = reveal(node.props);
  if (typeof node.type !== 'string') return;
  const props = node.props as Record<string, unknown>;
  for (const name of PRESENTED) {
    const value = props[name];
    if (typeof value === 'string') props[name] = reveal(value);
  }
}
