// Re-exports the rows in memory, so that `import Datasets` and names such as `Datasets.SparseDataset` cover them.

@_exported public import DataRows
