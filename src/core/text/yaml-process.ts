// A thread that parses one YAML text, and ends.
import { parentPort, workerData } from 'node:worker_threads';
import { InputError } from './input-text.js';
import { parseYaml, type YamlOptions } from './yaml-document.js';

export type YamlReply = { readonly value: unknown } | { readonly problem: string };

const { text, options } = workerData as { text: string; options: YamlOptions };

function parse(): YamlReply {
  try {
    return { value: parseYaml(text, options) };
  } catch (error) {
    if (error instanceof InputError) return { problem: error.message };
    throw error;
  }
}

parentPort?.postMessage(parse());
