import { execFileSync } from 'node:child_process';

/** Brings `dist` up to date before the tests, which run the compiled code as users get it. */
export default function compile(): void {
  execFileSync('bash', ['-ec', 'source scripts/lib.sh && build'], { stdio: 'inherit' });
}
