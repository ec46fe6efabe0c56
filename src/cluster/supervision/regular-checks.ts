import { LIMITS } from '../../core/limits.js';

/** All checks share one timer, because each wakeup of the daemon costs 0.2 ms of CPU. */
const checks = new Set<() => void>();
let timer: NodeJS.Timeout | undefined;

function runAll(): void {
  for (const check of checks) check();
}

/**
 * Runs `check` every LIMITS.heartbeat_interval_ms.
 * @returns a function that stops the checks
 */
export function checkRegularly(check: () => void): () => void {
  checks.add(check);
  timer ??= setInterval(runAll, LIMITS.heartbeat_interval_ms);
  return () => {
    checks.delete(check);
    if (checks.size > 0) return;
    clearInterval(timer);
    timer = undefined;
  };
}
