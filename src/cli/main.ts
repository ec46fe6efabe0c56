#!/usr/bin/env node
// The entry point of every command. It loads as little as possible; each command loads the rest.
import { runEntryPoint } from '../core/packaging/entry-point.js';
import { readVersion } from '../core/package-file.js';
import { cacheCompiledCode } from '../core/packaging/code-cache.js';
import { restoreCallerVariables } from '../core/processes/distribution.js';

async function main(args: readonly string[]): Promise<number> {
  if (args.length === 1 && (args[0] === '--version' || args[0] === '-V')) {
    process.stdout.write(`${readVersion()}\n`);
    return 0;
  }
  restoreCallerVariables();
  cacheCompiledCode();
  const { runProgram } = await import('./program.js');
  return await runProgram(args);
}

// not awaited, because scripts/build/pack.mjs builds CommonJS
void runEntryPoint(main);
