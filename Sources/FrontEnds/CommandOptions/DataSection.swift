// Declares options about the data: files, formats, labels and test rows.

import Platform

/// The options about data. `.reading` and `.problems` are the sets of verbs that accept an option; see `Verb`.
package final class DataSection: OptionSection {
    package let title = "Data"

    /// Verbs that evaluate test rows. `theory` uses only the training rows.
    private static let tested: Set<Verb> = .problems.subtracting([.theory]).union([.survey])

    package let test = file(.test, "Test rows, for measuring loss and accuracy.", tested)

    package let log = file(
        .log,
        """
        Train nothing, and read the time stamps, versions or delays that another program has logged. Takes one or more \
        files, or a folder of CSV files.
        """, [.staleness], OptionTraits(separator: "\n"))

    package let label = text(
        .label, "where",
        "Where the labels are: a column by name or number; for IDX and NPY a file; for NPZ an array.",
        .reading, OptionTraits(soughtAs: ["target", "label-column", "y"]), example: "1")

    package let holdOut = text(
        .holdOut, "rows",
        "Hold out training rows for testing: 5 means every fifth row, 20% a random fifth.",
        .problems.union([.survey]),
        OptionTraits(soughtAs: ["test-split", "validation-split", "test-size"]),
        example: "5")

    package let separator = text(
        .separator, "character",
        "Field separator of a CSV file: a character, tab or space. Default: detected from the first rows.",
        .reading, OptionTraits(rare: true, soughtAs: ["sep", "delimiter"]), example: ";")

    package let zeroBased = flag(
        .zeroBased, "Count LIBSVM features from 0 even if the file has no feature 0.",
        .reading,
        OptionTraits(rare: true))

    package let format = text(
        .format, "format",
        "Data format: libsvm, csv, idx, npy, npz or ratings. Default: detected from the first bytes.",
        .reading, OptionTraits(rare: true), example: "libsvm")

    package let positive = text(
        .positive, "labels", "Labels of the positive class, such as 2,3,4. All other labels are negative.",
        .reading.subtracting([.dataConvert]), OptionTraits(rare: true), example: "1")

    package let cache = flag(
        .cache, "Save the parsed rows in FILE.csr next to each file, and load those while the file is unchanged.",
        .problems.union([.dataInfo, .survey]), OptionTraits(rare: true))

    package let cacheFile = file(
        .cacheFile, "Like --cache, but save the parsed rows in this file.", [.dataInfo], OptionTraits(rare: true))

    package let array = text(
        .array, "name", "The array of an NPZ file that has the rows. Default: x.", .reading, OptionTraits(rare: true),
        example: "x")

    package let header = choice(
        .header, "answer", ["auto", "yes", "no"],
        "Whether the first line of a CSV file has column names: auto, yes or no. Default: auto.", .reading,
        OptionTraits(rare: true))

    package let ignore = text(
        .ignore, "columns", "Columns of a CSV file to leave out, by name or number, separated by commas.", .reading,
        OptionTraits(rare: true, soughtAs: ["drop", "exclude"]), example: "2")

    package let category = text(
        .category, "columns",
        """
        Columns of a CSV file whose numbers stand for categories or classes, by name or number, separated by commas.
        """, .reading, OptionTraits(rare: true, soughtAs: ["categorical"]), example: "2")

    package let sparse = flag(
        .sparse,
        """
        Read a CSV file as sparse rows, or keep the rows of a network sparse. Default: only if a column has more than \
        1,000 categories, or if a dense copy would be large.
        """,
        .reading.subtracting([.predict]),
        OptionTraits(rare: true, soughtAs: ["one-hot"]))

    package let hash = text(
        .hash, "features",
        "Read a CSV file as sparse rows, and hash its categories into this many features, such as 1M.",
        .reading.subtracting([.predict]), OptionTraits(rare: true, soughtAs: ["hash-bits", "buckets"]), example: "1000")

    package let missing = text(
        .missing, "tokens",
        """
        Extra tokens to read as missing values, separated by commas, such as None,-,inf. Empty fields, NA, N/A, NaN, \
        null and ? are always missing values.
        """, .reading, OptionTraits(rare: true, soughtAs: ["na-values"]), example: "None")

    package let decimal = choice(
        .decimal, "mark", [".", ","],
        "Decimal mark in a CSV file: '.' or ','. Default: detected from the first rows.", .reading,
        OptionTraits(rare: true))

    package let encoding = text(
        .encoding, "name",
        """
        Encoding of the text files with data, such as windows-1252, utf-16 or cp932. `iconv -l` lists the names. \
        Default: that of the model, otherwise UTF-8.
        """, .reading, OptionTraits(rare: true, soughtAs: ["charset", "codepage"]), example: "utf-8")

    package let columns = text(
        .columns, "columns",
        """
        For ratings: the columns of user, item and rating, by name or number, separated by commas. Default: columns \
        with such names, otherwise 1,2,3.
        """, .reading, OptionTraits(rare: true), example: "1,2,3")

    package let testLabel = text(
        .testLabel, "where", "Where the labels of the --test rows are. Default for CSV and NPZ: as in --label.",
        tested,
        OptionTraits(rare: true), example: "1")

    package let testArray = text(
        .testArray, "name", "The array of the --test file that has the rows. Default: as in --array.", tested,
        OptionTraits(rare: true), example: "x")

    package let standardise = choice(
        .standardise, "which", ["by-kind", "log", "all", "none"],
        """
        How to scale columns: by-kind (measurements to mean 0 and standard deviation 1, pixels to 0...1), log (heavy \
        tails get a logarithm first), all (categories, too) or none. Default: by-kind; log for sparse tables with \
        classes; for LIBSVM none, unless the magnitudes differ greatly or a network takes dense rows.
        """, .problems, OptionTraits(rare: true, soughtAs: ["standardize", "normalize", "scale"]))

    package var rules: [OptionRule] {
        [
            holdOut.excludes(test), testLabel.needs(test), testArray.needs(test), cache.excludes(cacheFile),
            log.excludes(Options.output.resume),
        ]
    }
}
