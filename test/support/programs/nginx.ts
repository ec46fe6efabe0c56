import { userInfo } from 'node:os';

export const NGINX = '/usr/sbin/nginx';

/** without these settings, nginx would use system-wide folders */
const FOLDERS = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
  (what) => `${what}_temp_path temporary;`,
);

/** Adapts an nginx configuration from the manual to the current user and the given port. */
export function nginxSettings(settings: string, port: number): string {
  const own = settings
    .replace('www-data', userInfo().username)
    .replace('8443', String(port))
    .replace('http {', ['http {', 'access_log off;', ...FOLDERS].join('\n'));
  return `pid nginx.pid;\nerror_log nginx.log;\n${own}`;
}
