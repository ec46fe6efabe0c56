#!/usr/bin/env node
import { cacheCompiledCode } from '../core/packaging/code-cache.js';

/** The entry point of an HSM process. */
cacheCompiledCode();
// not awaited, because scripts/build/pack.mjs builds CommonJS
void import('./main.js');
