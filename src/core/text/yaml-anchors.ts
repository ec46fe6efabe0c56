// The library's own checks of names and aliases take quadratic time, so one pass here does both.
import { isAlias, isMap, isNode, isPair, isScalar, isSeq, type Alias, type Node } from 'yaml';
import { LIMITS } from '../limits.js';
import { InputError, positionIn } from './input-text.js';

/** What a node amounts to when its aliases are written out. */
interface Expanded {
  readonly node: unknown;
  readonly chars: number;
  readonly levels: number;
}

/** An empty value costs time and memory too. */
const VALUE_CHARS = 16;

const SHORT_NAME = /^[A-Za-z][\w-]{0,23}$/;
const SECRET_FIELD = /(?:pin|password|secret|material)\w*"?:\s*$/i;

/** A secret that begins with `*` and lacks its quotes looks like an alias, and is never shown. */
function nameAlias({ source, range }: Alias, text: string): string {
  const before = text.slice(0, range?.[0]).slice(-64);
  return SHORT_NAME.test(source) && !SECRET_FIELD.test(before) ? `*${source}` : 'this alias';
}

/**
 * Replaces each alias in a document with the node that it stands for.
 * @throws InputError for a repeated name, an undefined or circular alias, or too large a result
 */
export function expandAliases(root: unknown, text: string, allowsDuplicates: boolean): void {
  /** an anchor is `open` while its own content is being read */
  const anchors = new Map<string, Expanded | 'open'>();
  const refuse = (node: Node, problem: string): never => {
    throw new InputError(`${positionIn(text, node.range?.[0] ?? 0)}: ${problem}`);
  };

  function expand(node: unknown): Expanded {
    if (isAlias(node)) {
      const found = anchors.get(node.source);
      if (found === 'open')
        return refuse(node, `${nameAlias(node, text)} is inside its own anchor`);
      if (found) return found;
      const problem = `no earlier anchor has the name of ${nameAlias(node, text)}`;
      return refuse(node, `${problem}. If * is part of a value, add quotes`);
    }
    const anchor = isNode(node) ? node.anchor : undefined;
    if (anchor) anchors.set(anchor, 'open');
    if (isMap(node) && !allowsDuplicates) requireUniqueNames(node.items);
    const expanded = measure(node, expandChildren(node));
    // a child may have taken the name over
    if (anchor && anchors.get(anchor) === 'open') anchors.set(anchor, expanded);
    return expanded;
  }

  function expandChildren(node: unknown): Expanded[] {
    if (isPair(node)) {
      const [key, value] = [expand(node.key), expand(node.value)];
      Object.assign(node, { key: key.node, value: value.node });
      return [key, value];
    }
    if (!isMap(node) && !isSeq(node)) return [];
    const items = node.items.map(expand);
    node.items = items.map((item) => item.node);
    return items;
  }

  function measure(node: unknown, children: readonly Expanded[]): Expanded {
    const own = isPair(node) ? 0 : VALUE_CHARS + (isScalar(node) ? (node.source?.length ?? 0) : 0);
    const chars = children.reduce((sum, child) => sum + child.chars, own);
    const below = children.reduce((most, child) => Math.max(most, child.levels), 0);
    if (!isMap(node) && !isSeq(node)) return { node, chars, levels: below };
    if (below >= LIMITS.input_nesting_max) refuse(node, 'too many levels');
    const max = LIMITS.yaml_expanded_max_chars;
    if (chars > max) refuse(node, `with its aliases written out, it exceeds ${max} characters`);
    return { node, chars, levels: below + 1 };
  }

  function requireUniqueNames(pairs: readonly { readonly key: unknown }[]): void {
    const names = new Set<unknown>();
    for (const key of pairs.map((pair) => pair.key).filter(isScalar)) {
      if (names.has(key.value)) refuse(key, 'this name is already used in the object');
      names.add(key.value);
    }
  }

  expand(root);
}
