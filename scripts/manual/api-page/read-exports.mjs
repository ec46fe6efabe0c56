// Turns each export into an entry of the reference:
// { name, kind, doc, code: lines of TypeScript, groups: lists of { code, doc } }.
import { SymbolFlags } from 'typescript/sync';
import { formatName, isBuiltIn, TypePrinter } from './type-printer.mjs';

/** A type with more members has only their names listed. */
const DETAILED_MEMBERS_MAX = 50;
/** A union with more alternatives is left to its doc comment. */
const ALTERNATIVES_MAX = 30;

export class ExportReader {
  #checker;
  #printer;

  constructor(checker, exported) {
    this.#checker = checker;
    this.#printer = new TypePrinter(checker, exported);
  }

  read({ name, symbol }) {
    const entry = { name, kind: 'type', doc: this.#doc(symbol), code: [], groups: [] };
    if (!(symbol.flags & SymbolFlags.Type)) {
      const calls = this.#printer.signatures(this.#checker.getTypeOfSymbol(symbol));
      const start = name === 'default' ? 'export default function ' : `function ${name}`;
      return { ...entry, kind: 'function', code: calls.map((call) => start + call) };
    }
    const isClass = symbol.flags & SymbolFlags.Class;
    return { ...entry, ...(isClass ? this.#readClass(symbol) : this.#readType(symbol)) };
  }

  #readClass(symbol) {
    const statics = this.#members(this.#checker.getTypeOfSymbol(symbol), 'static ');
    const members = this.#members(this.#checker.getDeclaredTypeOfSymbol(symbol));
    return { kind: 'class', groups: [[...statics, ...members]] };
  }

  #readType(symbol) {
    const node = symbol.declarations[0].resolve();
    const type = this.#checker.getDeclaredTypeOfSymbol(symbol);
    if (node.type && node.typeParameters) {
      const parameters = node.typeParameters.map((parameter) => parameter.getText());
      return { code: [`type ${symbol.name}<${parameters.join(', ')}>`] };
    }
    const alternatives = type.isUnionType() ? type.getTypes() : [type];
    if (alternatives.length > ALTERNATIVES_MAX) return {};
    const written = this.#printer.quote(node.type);
    const isSpelledOut = written !== undefined && type.isUnionType();
    const groups = alternatives.map((alternative) => this.#members(alternative));
    if (isSpelledOut || groups.some((group) => group.length === 0)) {
      return { code: [`type ${symbol.name} = ${written ?? this.#printer.expand(type)}`] };
    }
    return { groups };
  }

  #members(type, prefix = '') {
    const all = this.#checker.getPropertiesOfType(type).filter((each) => this.#isPublic(each));
    if (all.length > DETAILED_MEMBERS_MAX) {
      const names = all.map((member) => `\`${formatName(member)}\``).sort();
      return [{ code: [], doc: { text: `${names.join(', ')}.`, tags: [] } }];
    }
    return all.map((member) => ({
      code: this.#declare(member).map((code) => prefix + code),
      doc: this.#doc(member),
    }));
  }

  #isPublic(member) {
    if (isBuiltIn(member) || member.name === 'prototype' || member.name.includes('#')) return false;
    // such a field only excludes the other alternative of a union
    if (member.valueDeclaration?.resolve().type?.getText() === 'undefined') return false;
    return !member.getJsDocTags(this.#checker).some(({ name }) => name === 'internal');
  }

  #declare(member) {
    if (!(member.flags & SymbolFlags.Method)) return [this.#printer.property(member)];
    const calls = this.#printer.signatures(this.#checker.getTypeOfSymbol(member));
    return calls.map((call) => formatName(member) + call);
  }

  #doc(symbol) {
    const text = symbol.getDocumentationComment(this.#checker);
    return { text, tags: symbol.getJsDocTags(this.#checker) };
  }
}
