/**
 * What one container may ask of the agent. Labels and environment variables are untrusted, and those of an image count
 * too. The limits are listed in `docs/limits.md`.
 */

/** Ports of one container that are read; a TURN server's default range has 16,384. */
export const portsMax = 32_768;
/** Services of one container; published ranges for FTP, RTP or mosh have up to a few thousand ports. */
export const servicesMax = 4_096;
/** Names and aliases of one port. */
export const namesPerPortMax = 256;
/** Checks that labels define for one service. */
export const checksPerServiceMax = 64;
/** Checks of one container: one from labels and the HEALTHCHECK for each service. */
export const checksMax = 2 * servicesMax;
/** Tags of one service; the routing rules of a proxy take up to about a hundred. */
export const tagsPerServiceMax = 512;
/** Length of a service ID, characters. The ID is part of check IDs, file contents and request paths. */
export const serviceIdLengthMax = 1_024;
/** Length of a check command after its placeholders are replaced, characters. */
export const commandLengthMax = 32 * 1024;
/** Size of one service with its checks and its explanation, characters of JSON. */
export const serviceSizeMax = 512 * 1024;
/** The same for all services of one container; an ordinary service takes about 2,000. */
export const containerSizeMax = 16 * 1024 * 1024;

/** `SERVICE_` variables and dotted labels of one container. */
export const variablesMax = 1_024;
/** Their names and values together, characters. */
export const variablesSizeMax = 256 * 1024;
/** Length of one variable's name, characters. */
export const variableNameLengthMax = 512;
/** Length of one variable's value, characters. */
export const valueLengthMax = 64 * 1024;
/** Length of an ID, an address, a port list or another value that is repeated for each port, characters. */
export const shortValueLengthMax = 1_024;

/** Notes of one container; each is also a log line. */
export const notesMax = 100;
/** Length of one note, characters. */
export const noteLengthMax = 1_000;
/** Ports and port ranges that the explanation of one container lists as not registered. */
export const skippedMax = 256;
