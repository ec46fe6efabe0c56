// Recognizes a shell hook that has its own fallback for the region, which our default would defeat.
// The patterns cover what hooks usually write, and are no parser.

const COMMENT = /(?:^|[ \t])#.*/gm;
const IF_UNSET = String.raw`-z +"?\$\{?AWS_DEFAULT_REGION[-:}"\];\s]+(?:then|&&)[\s{]+`;
const MESSAGE = String.raw`echo [^;\n]*[;\n]\s*`;
/** `[ -z "$AWS_DEFAULT_REGION" ] && exit 1`, which requires a value and supplies none */
const GUARD = new RegExp(String.raw`${IF_UNSET}(?:${MESSAGE})?exit\b`, 'g');
/** `${AWS_DEFAULT_REGION:-eu-west-1}` or `[ -z "$AWS_DEFAULT_REGION" ]` */
const FALLBACK = /\$\{AWS_DEFAULT_REGION:?[-=][^}]|-z +"?\$\{?AWS_DEFAULT_REGION\b/;
const ASSIGNMENT = /\bAWS_DEFAULT_REGION:?=/;
const PLAIN_USE = /(?<!-z +"?)\$(?:AWS_DEFAULT_REGION\b|\{AWS_DEFAULT_REGION\})/;

export function hasRegionFallback(script: string): boolean {
  return FALLBACK.test(script.replaceAll(COMMENT, '').replaceAll(GUARD, ''));
}

/** Whether a script has a fallback in one place, but reads the unset variable in another. */
export function readsUnsetRegion(script: string): boolean {
  const code = script.replaceAll(COMMENT, '');
  return hasRegionFallback(code) && PLAIN_USE.test(code) && !ASSIGNMENT.test(code);
}
