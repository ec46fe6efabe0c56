#!/usr/bin/env node
// The `cloudhsm-cli` executable, for scripts that invoke CloudHSM's CLI by that name.
import { runEntryPoint } from '../../core/packaging/entry-point.js';
import { cacheCompiledCode } from '../../core/packaging/code-cache.js';
import { restoreCallerVariables } from '../../core/processes/distribution.js';

async function main(args: readonly string[]): Promise<number> {
  restoreCallerVariables();
  cacheCompiledCode();
  const { runCloudhsmCli } = await import('./run.js');
  return await runCloudhsmCli(args);
}

// not awaited, because scripts/build/pack.mjs builds CommonJS
void runEntryPoint(main);
