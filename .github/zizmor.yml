rules:
  unpinned-uses:
    config:
      policies:
        # GitHub's own actions are pinned by version tag. Any other action requires a commit hash.
        actions/*: ref-pin
