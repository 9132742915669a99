// How the slices of an answer tell the server that the rest will never come.

/** The cause has been reported. The server breaks the connection, so that the client can't take a part for the whole. */
export class CutShort extends Error {
  override name = 'CutShort';
}
