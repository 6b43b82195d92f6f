name: Deploy with doproxy
description: Install doproxy, deploy an image, a file or both, and wait until the cluster serves it.
inputs:
  pool:
    description: Pool to deploy the image to.
  image:
    description: Container image to deploy.
  from-pool:
    description: Pool whose image to promote, instead of image.
  file:
    description: Pool file to apply. With pool, the file and the image are one release.
  install-only:
    description: Set to true to install doproxy without deploying.
    default: "false"
  timeout:
    description: Time limit for the rollout.
    default: 30m
  version:
    description: Release to install, such as v1.2.0. The default is the tag of this Action.
  from:
    description: URL or directory with a release's files, instead of version.
  sha256:
    description: Expected checksum of the archive. The default is its entry in the release's SHA256SUMS.
runs:
  using: composite
  steps:
    - shell: bash
      run: exec sh "$GITHUB_ACTION_PATH/deploy/action.sh"
      env:
        ACTION_REF: ${{ github.action_ref }}
        ACTION_REPOSITORY: ${{ github.action_repository }}
        INPUT_POOL: ${{ inputs.pool }}
        INPUT_IMAGE: ${{ inputs.image }}
        INPUT_FROM_POOL: ${{ inputs.from-pool }}
        INPUT_FILE: ${{ inputs.file }}
        INPUT_INSTALL_ONLY: ${{ inputs.install-only }}
        INPUT_TIMEOUT: ${{ inputs.timeout }}
        INPUT_VERSION: ${{ inputs.version }}
        INPUT_FROM: ${{ inputs.from }}
        INPUT_SHA256: ${{ inputs.sha256 }}
