/** Recognizes a container that could not start because port 53 was in use, which container DNS can cause. */
import { belongsToEcsTask, type ReportedContainer } from '../../base/model/index.ts';

/** Matches the wildcard address and Docker's default bridge in the errors of Docker and Podman. */
const conflict = / (?:0\.0\.0\.0|172\.17\.0\.1)?:53[:/].*address already in use/;

export const lacksDnsPort = ({ startError = '' }: ReportedContainer): boolean => conflict.test(startError);

/** A task definition cannot name a host address. */
export function dnsPortRemedy(container: ReportedContainer): string {
  return belongsToEcsTask(container)
    ? 'Give the task another host port or the network mode awsvpc, or run the agent without -container-dns.'
    : 'Recreate the container with port 53 on one address of the host, as in "-p ADDRESS:53:53/udp -p ADDRESS:53:53", or run the agent without -container-dns.';
}
