/** The day on which a major version of Node.js stops getting security fixes. Each year has one. */
const findEndOfLife = (major) => `${2003 + major}-04-30`;

/** @returns a warning if this version of Node.js has reached its end of life */
export function checkNodeSupport(version = process.versions.node, now = new Date()) {
  const end = findEndOfLife(Number.parseInt(version, 10));
  if (now < new Date(end)) return undefined;
  return (
    `The archive contains Node.js ${version}, which reached its end of life on ${end}. ` +
    'Pack a release with a supported version: https://nodejs.org/en/download'
  );
}
