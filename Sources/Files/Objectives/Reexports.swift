// Re-exports the losses, so that `import Objectives` and names such as `Objectives.LinearModel` cover them.

@_exported public import Losses
