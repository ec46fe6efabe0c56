// Prints types for readers. The compiler's own text is unreadable for types that are inferred from
// schemas, and may name types that the package does not export.
import { SignatureKind, SymbolFlags } from 'typescript/sync';

const WELL_KNOWN =
  'AbortSignal AsyncDisposable AsyncGenerator Date Error Name Pick Promise Readonly Record ' +
  'Uint8Array URL';
const DEPTH_MAX = 3;

const declare = (name, type, { optional }) =>
  optional ? `${name}?: ${type.replace(/ \| undefined$/, '')}` : `${name}: ${type}`;

/** Whether the symbol comes from JavaScript's or Node's own declarations. */
export const isBuiltIn = (symbol) => symbol?.declarations[0]?.path.endsWith('.d.ts') ?? false;
/** A property's name as it is written in code. */
export function formatName({ name }) {
  const [, wellKnown] = /^__@(\w+)@/.exec(name) ?? [];
  if (wellKnown) return `[Symbol.${wellKnown}]`;
  return /^\w+$/.test(name) ? name : `'${name}'`;
}

export class TypePrinter {
  #checker;
  #known;
  /** the name of each exported type, by its id */
  #names = new Map();

  constructor(checker, exported) {
    this.#checker = checker;
    this.#known = new Set([...WELL_KNOWN.split(' '), ...exported.map(({ name }) => name)]);
    for (const { symbol } of exported.filter((each) => each.symbol.flags & SymbolFlags.Type)) {
      this.#names.set(checker.getDeclaredTypeOfSymbol(symbol).id, symbol.name);
    }
  }

  /** The text of a type annotation, if the reader can look up every name in it. */
  quote(annotation) {
    const text = annotation?.getText().replaceAll(/readonly (?=\w+\??:)/g, '');
    if (text === undefined || /\n|typeof/.test(text)) return undefined;
    const names = text.replaceAll(/'[^']*'/g, '').match(/\b[A-Z]\w*/g) ?? [];
    return names.every((name) => this.#known.has(name)) ? text : undefined;
  }

  /** `name?: type` */
  property(symbol, depth = 0) {
    const text =
      this.quote(symbol.valueDeclaration?.resolve()?.type) ??
      this.print(this.#checker.getTypeOfSymbol(symbol), depth);
    return declare(formatName(symbol), text, { optional: symbol.flags & SymbolFlags.Optional });
  }

  /** `(parameter: type): result` for each overload, or with another separator before the result. */
  signatures(type, separator = ': ') {
    const overloads = this.#checker.getSignaturesOfType(type, SignatureKind.Call);
    return overloads.map((signature) => {
      const parameters = signature.getParameters().map((symbol) => {
        const node = symbol.valueDeclaration.resolve();
        const text = this.quote(node.type) ?? this.print(this.#checker.getTypeOfSymbol(symbol));
        return declare(symbol.name, text, { optional: node.questionToken ?? node.initializer });
      });
      const result =
        this.quote(signature.declaration?.resolve().type) ??
        this.print(this.#checker.getReturnTypeOfSignature(signature));
      return `(${parameters.join(', ')})${separator}${result}`;
    });
  }

  print(type, depth = 0) {
    return this.#names.get(type.id) ?? this.expand(type, depth);
  }

  /** Like `print`, but spells out an exported type too. */
  expand(type, depth = 0) {
    if (type.isUnionType()) return this.#union(type, depth);
    const parts = type.isIntersectionType() ? type.getTypes() : [type];
    const simple = parts.find((part) => !part.isObjectType() || this.#isContainer(part));
    if (simple === undefined) return this.#object(type, depth);
    if (!simple.isObjectType()) return this.#checker.typeToString(simple).replaceAll('"', "'");
    const { name } = simple.getSymbol();
    if (!/^(?:Readonly)?Array$|^Promise$|^Async/.test(name)) return name;
    const item = this.print(this.#checker.getTypeArguments(simple)[0], depth);
    if (!name.endsWith('Array')) return `${name}<${item}>`;
    return /^[^{]*\|/.test(item) || item.includes('} |') ? `(${item})[]` : `${item}[]`;
  }

  #isContainer(type) {
    const symbol = type.getSymbol();
    return isBuiltIn(symbol) && Boolean(symbol.flags & SymbolFlags.Interface);
  }

  #union(type, depth) {
    const defined = this.#checker.getNonNullableType(type);
    if (defined.id !== type.id) {
      const members = type.getTypes().map((member) => member.intrinsicName);
      const absent = ['null', 'undefined'].filter((name) => members.includes(name));
      return [this.print(defined, depth), ...absent].join(' | ');
    }
    const texts = new Set(type.getTypes().map((member) => this.print(member, depth)));
    if (texts.has('true') && texts.delete('false') && texts.delete('true')) texts.add('boolean');
    return [...texts].join(' | ');
  }

  #object(type, depth) {
    const [call] = this.signatures(type, ' => ');
    if (call) return call;
    const properties = this.#checker.getPropertiesOfType(type);
    const [index] = this.#checker.getIndexInfosOfType(type);
    if (index && properties.length === 0) {
      return `Record<string, ${this.print(index.valueType, depth)}>`;
    }
    if (depth >= DEPTH_MAX) return 'object';
    return `{ ${properties.map((symbol) => this.property(symbol, depth + 1)).join('; ')} }`;
  }
}
