/** The length of a container ID as the Docker CLI displays it, in characters. */
export const shortIdLength = 12;
