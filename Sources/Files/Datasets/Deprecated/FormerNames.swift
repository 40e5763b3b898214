// Former names of public symbols. Programs written against earlier versions use them.

internal import Platform

extension DenseDataset {
    @available(*, deprecated, renamed: "place(_:)")
    public func place(_ rows: Range<Int>, onNode node: Int) { place(NodeRanges(rows, over: [node])) }
}

extension SparseDataset {
    @available(*, deprecated, renamed: "place(_:)")
    public func place(_ rows: Range<Int>, onNode node: Int) { place(NodeRanges(rows, over: [node])) }
}

extension LabelSummary {
    @available(*, deprecated, renamed: "Label.text") public static func text(_ label: Float) -> String {
        Label(parsing: "\(label)")?.text ?? "\(label)"
    }
}
