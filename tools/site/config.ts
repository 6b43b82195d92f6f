// The site's settings. The pages are the repository's Markdown files, and docs/README.md is the navigation.
import { defineConfig } from 'vitepress'
import { checkLinks } from './check'
import { adaptGitHubMarkdown, slugify } from './markdown'
import { readSidebar } from './sidebar'

const unsearchedPages: string[] = ['docs/index.md', 'docs/designs/template.md']

export default defineConfig({
  title: 'doproxy',
  description: 'Highly available HAProxy load balancers, autoscaling and deploys on DigitalOcean',
  base: process.env.DOCS_BASE || '/',
  srcDir: 'pages',
  outDir: '../docs',
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  markdown: {
    anchor: { slugify },
    attrs: { disable: true },
    languageAlias: { console: 'shellsession', haproxy: 'ini', promql: 'ini' },
    config: adaptGitHubMarkdown,
  },
  buildEnd: (config) => checkLinks(config.outDir, config.site.base),
  themeConfig: {
    nav: [
      { text: 'Tutorial', link: '/docs/tutorial' },
      { text: 'Configuration', link: '/docs/configuration' },
      { text: 'Commands', link: '/docs/commands' },
      { text: 'Troubleshooting', link: '/docs/troubleshooting' },
    ],
    sidebar: readSidebar('pages/docs/index.md'),
    outline: { level: [2, 3] },
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        _render: (source, env, md) => (unsearchedPages.includes(env.relativePath) ? '' : md.render(source, env)),
        // These functions are sent to the browser as text, so they cannot use other names of this file.
        miniSearch: {
          options: {
            // A name such as secrets.lost or max_surge is also a term as a whole, so that it outranks pages that only have its words.
            // Such a term begins with =, or the query "health" would match health_path as a prefix.
            tokenize: (text: string): string[] => {
              const words = text.split(/[\s\p{P}]+/u)
              const dottedNames = text.match(/\w+(\.\w+)+/g) ?? []
              const underscoredNames = text.match(/[a-z0-9]+(_[a-z0-9]+)+/gi) ?? []
              const wholeNames = [...dottedNames, ...underscoredNames].map((name) => '=' + name)
              return [...words, ...wholeNames]
            },
            processTerm: (term: string): string | null => {
              const word = term.toLowerCase()
              const isFiller = /^(a|an|and|are|can|do|does|for|how|i|in|is|it|my|of|on|the|to|what|when|why|with)$/.test(word)
              const singular = word.replace(/(?<=\w{3})(?<!s|http|statu)s$/, '')
              return isFiller ? null : singular.replace(/(?<=\w{4})(al|ed|ing|e)$/, '') // renew, renewed and renewal are one term
            },
          },
          searchOptions: {
            fuzzy: 0.15,
            boostDocument: (id: string, term: string): number => {
              const isInternal = /\/(designs|haproxy)\/|CHANGELOG|CONTRIBUTING|architecture|benchmarks|simulator|acceptance-test|testing/.test(id)
              // These long tables contain almost any word, and would otherwise outrank the guide that a query is about.
              const isCatalog = /\/(commands|events|configuration)\.html|#template-fields/.test(id)
              const isWholeName = term.startsWith('=')

              if (isInternal) {
                return 0.3
              }
              if (isWholeName) {
                return 5
              }
              return isCatalog ? 0.6 : 1
            },
          },
        },
      },
    },
  },
})
