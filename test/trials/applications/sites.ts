// Clients that publish posts and upload files through the public APIs of WordPress and Gitea.

import * as assert from 'uvu/assert';

/** Runs curl with these arguments and this input outside the cluster, and returns the body. Throws on an HTTP error. */
export type Curl = (args: readonly string[], input?: string) => Promise<string>;

export interface Site {
  readonly name: string;
  install(): Promise<void>;
  /** Publishes a post, which the site's database syncs to disk before the site responds. */
  post(title: string): Promise<void>;
  /** Uploads a file and returns its URL. The site doesn't sync the file to disk. */
  upload(name: string, text: string): Promise<string>;
  titles(): Promise<string[]>;
}

export const domains = ['wordpress.example.test', 'gitea.example.test'];
const user = 'author';
const password = 'example-password';
const postsMax = 100_000;

export function wordpress(curl: Curl): Site {
  const home = `https://${domains[0]}`;
  const text = (value: string | number): string => `<string>${value}</string>`;
  const struct = (members: Record<string, string>): string => {
    const each = Object.entries(members).map(
      ([name, xml]) => `<member><name>${name}</name><value>${xml}</value></member>`,
    );
    return `<struct>${each.join('')}</struct>`;
  };
  async function call(method: string, ...values: string[]): Promise<string> {
    const params = [text(1), text(user), text(password), ...values].map(
      (xml) => `<param><value>${xml}</value></param>`,
    );
    const xml = `<?xml version="1.0"?><methodCall><methodName>${method}</methodName><params>${params.join('')}</params></methodCall>`;
    const answer = await curl(['-H', 'Content-Type: text/xml', '--data-binary', '@-', `${home}/xmlrpc.php`], xml);
    // Check the body, because XML-RPC returns status 200 even for a failure.
    assert.ok(answer.includes('<params>'), `${method} failed: ${answer.slice(0, 500)}`);
    return answer;
  }
  const fieldsOf = (answer: string, name: string): string[] =>
    [...answer.matchAll(new RegExp(`<name>${name}</name><value><string>([^<]*)<`, 'g'))].map(([, value]) => value);

  return {
    name: 'WordPress',
    async install() {
      const form = new URLSearchParams({
        weblog_title: 'Blog',
        user_name: user,
        admin_password: password,
        admin_password2: password,
        admin_email: `${user}@example.test`,
      });
      assert.match(await curl(['-m', '120', '-d', String(form), `${home}/wp-admin/install.php?step=2`]), 'Success');
    },
    async post(title) {
      await call('wp.newPost', struct({ post_title: text(title), post_status: text('publish') }));
    },
    async upload(name, content) {
      const file = struct({ name: text(name), type: text('text/plain'), bits: `<base64>${btoa(content)}</base64>` });
      return fieldsOf(await call('wp.uploadFile', file), 'url')[0];
    },
    async titles() {
      const fields = `<array><data><value>${text('post_title')}</value></data></array>`;
      return fieldsOf(await call('wp.getPosts', struct({ number: text(postsMax) }), fields), 'post_title');
    },
  };
}

/** Gitea as a `Site`: posts are issues, and uploads are attachments of the first issue. */
export function gitea(curl: Curl): Site {
  const issues = `repos/${user}/notes/issues`;
  const call = async (path: string, args: readonly string[] = [], input = '') =>
    JSON.parse(await curl(['-u', `${user}:${password}`, ...args, `https://${domains[1]}/api/v1/${path}`], input));
  const create = (path: string, body: object) => call(path, ['--json', JSON.stringify(body)]);

  return {
    name: 'Gitea',
    async install() {
      await create('user/repos', { name: 'notes' });
      await create(issues, { title: 'Uploads' });
    },
    post: (title) => create(issues, { title }),
    async upload(name, content) {
      const attachment = await call(`${issues}/1/assets`, ['-F', `attachment=@-;filename=${name}`], content);
      return attachment.browser_download_url;
    },
    titles: async () => (await call(`${issues}?limit=${postsMax}`)).map(({ title }) => title),
  };
}
