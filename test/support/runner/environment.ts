import { fakeDate } from '../faketime.js';

/** The variables of the user's shell that reach the tests. */
const KEPT = [
  /^(?:PATH|HOME|USER|LOGNAME|TMPDIR|XDG_CACHE_HOME|CI|JAVA_HOME|KEYSPAN_HSM_MODULE)$/,
  // settings of the tests and of vitest
  /^(?:TESTS_|FUZZ_|VITEST)|_ROUNDS$|^(?:TEST|NODE_V8_COVERAGE)$/,
  // how this machine reaches its container engine
  /^DOCKER_/,
  // how this machine reaches the package registries
  /^(?:https?|no|all)_proxy$|^npm_config_/i,
  /^(?:PIP|UV|CONDA|MAMBA|MAVEN|SSL_CERT)_|^(?:CURL|REQUESTS)_CA_BUNDLE$/,
  /^GO(?:PROXY|SUMDB|NOSUMDB|PRIVATE|PATH|MODCACHE|CACHE)$/,
];

/**
 * Gives the tests the same variables on every machine. AWS_PROFILE, GITHUB_STEP_SUMMARY, those of
 * `keyspan env` and many others would change what the programs under test do.
 */
export function resetEnvironment(env: NodeJS.ProcessEnv): void {
  for (const name of Object.keys(env)) if (!KEPT.some((kept) => kept.test(name))) delete env[name];
  env['LANG'] = 'C.UTF-8';
  env['NODE_ENV'] = 'test';
  // at level 0, a bash whose input is a socket would read the user's .bashrc
  env['SHLVL'] = '1';
  // the SDK would begin to warn about this Node.js on a certain date
  env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] = 'true';
  // no client may look for credentials on the network
  env['AWS_EC2_METADATA_DISABLED'] = 'true';
  if (env['TESTS_DAYS_AHEAD']) Object.assign(env, fakeDate(`+${env['TESTS_DAYS_AHEAD']}d`));
}
