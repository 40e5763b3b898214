// Names the formats of data sets, on which the defaults of a run depend. `Datasets` detects and reads them.

/// The formats of data sets.
public enum DataFormat: String, Sendable, CaseIterable {
    /// Sparse rows LABEL INDEX:VALUE ….
    case libsvm
    /// Rows of fields separated by commas, semicolons or tabs.
    case csv
    /// Arrays in the format of the MNIST family.
    case idx
    /// One NumPy array.
    case npy
    /// NumPy arrays in a zip file.
    case npz
    /// A user, an item and a rating in each line, read by `RatingsReader`. Only Matrix Market files and files with `::`
    /// between fields, as from MovieLens, are recognised.
    case ratings

    /// Whether the data become a dense matrix, read by `DenseReader`.
    package var isDense: Bool { self != .libsvm && self != .ratings }
}
