// What stands in the way of changing users.
import type { UserReport } from '../../../protocol/console/user-views.js';
import { Notice } from '../components/layout.js';
import { link } from '../state/route.js';

/** @param props.only the one user that the page is about */
export function MissedChanges({ report, only }: { report: UserReport; only?: string }) {
  const describe = (name: string): string =>
    report.users?.every(({ username }) => username !== name)
      ? `the deletion of ${name}`
      : `a change to ${name}`;
  const notices = report.absent.map(({ hsm, missed }) => {
    const names = missed.filter((name) => name === (only ?? name));
    return (
      names.length > 0 && (
        <Notice key={hsm} tone="warn" role="status">
          {hsm} is out of service, and has missed {names.map(describe).join(', ')}. It comes back
          with its old users, so repeat each change then.
        </Notice>
      )
    );
  });
  return <>{notices}</>;
}

export function isLockedOut({ users = [] }: UserReport): boolean {
  const admins = users.filter(({ role }) => role === 'admin');
  return admins.length > 0 && admins.every(({ locked }) => locked === 'true');
}

export const Lockout = () => (
  <Notice tone="bad">
    Wrong passwords have locked every admin. Only an admin can unlock one, so nobody can change this
    cluster's users, as on AWS. The other users can still log in. To get an admin back, create a
    cluster from <a href={link('backups')}>a backup</a> that was taken before the lock. That cluster
    lacks any later keys and users.
  </Notice>
);
