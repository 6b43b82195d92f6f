import { readFileSync } from 'node:fs'
import { posix } from 'node:path'
import type { DefaultTheme } from 'vitepress'

// readSidebar makes a group of each section of the manual's index, and an entry of each link in the section's list.
export function readSidebar(indexFile: string): DefaultTheme.SidebarItem[] {
  const [, ...sections] = readFileSync(indexFile, 'utf8').split(/^## /m)
  return sections.map((section) => {
    const title = section.split('\n')[0]
    const items = [...section.matchAll(/^- \[(.+?)\]\((.+?)\.md\)/gm)].map(([, text, page]) => ({
      text,
      link: posix.join('/docs', page).replace(/README$/, ''),
    }))
    return { text: title, items, collapsed: title === 'Internals' }
  })
}
