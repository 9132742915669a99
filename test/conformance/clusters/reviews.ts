// The envelope that admission and conversion webhooks share.

export function answerReview(text: string, answer: (request: object) => object): string {
  const { apiVersion, kind, request } = JSON.parse(text);
  return JSON.stringify({ apiVersion, kind, response: { uid: request.uid, ...answer(request) } });
}
