// A process that parses the one YAML text that its parent sends, and ends.
import { InputError } from './input-text.js';
import { parseYaml, type YamlOptions } from './yaml-document.js';

export interface YamlRequest {
  readonly text: string;
  readonly options: YamlOptions;
}

export type YamlReply = { readonly value: unknown } | { readonly problem: string };

function parse({ text, options }: YamlRequest): YamlReply {
  try {
    return { value: parseYaml(text, options) };
  } catch (error) {
    if (error instanceof InputError) return { problem: error.message };
    throw error;
  }
}

process.once('message', (request: YamlRequest) => process.send?.(parse(request)));
