import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

// checkLinks fails on a link to a heading that the built site lacks. VitePress itself checks only that pages exist.
export function checkLinks(folder: string, base: string): void {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.html'))
  const pages = new Map(files.map((file) => [base + file, readFileSync(join(folder, file), 'utf8')]))

  const broken: string[] = []
  for (const [page, html] of pages) {
    for (const [, href] of html.matchAll(/<a [^>]*?href="([^":]*#[^"]+)"/g)) {
      const target = new URL(href, `file://${page}`)
      const targetHTML = pages.get(target.pathname.replace(/\/$/, '/index.html'))
      if (!targetHTML?.includes(` id="${decodeURIComponent(target.hash.slice(1))}"`)) {
        broken.push(`${page} links to ${href}, which has no such heading`)
      }
    }
  }
  if (broken.length > 0) {
    throw new Error(broken.join('\n'))
  }
}
