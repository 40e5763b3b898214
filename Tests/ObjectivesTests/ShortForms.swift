// Short forms that only these tests need.

import DataRows
import Datasets
import Foundation
import Losses
import Objectives
import Platform
import TestSupport

extension DenseModel {
    init(contentsOf path: String) throws(InputError) {
        guard case .dense(let model) = try SavedModel(contentsOf: path) else {
            throw InputError(at: path, "is another kind of model")
        }
        self = model
    }
}

extension LinearModel {
    /// Returns the text of the file. Throws if a label is not a whole number, as LIBLINEAR requires. LIBLINEAR's own
    /// programs read only labels that fit into 32 bits.
    func libLinearText() throws(InputError) -> String {
        let file = try ModelFile(
            loss: loss, labels: (positiveLabel, negativeLabel), parameters: weights + (intercept.map { [$0] } ?? []),
            hasIntercept: intercept != nil)
        return try file.text.string()
    }

    private init(_ saved: SavedModel, name: String) throws(InputError) {
        guard case .linear(let model) = saved else { throw InputError(at: name, "is another kind of model") }
        self = model
    }

    init(contentsOf path: String) throws(InputError) { try self.init(SavedModel(contentsOf: path), name: path) }

    /// Reads a model from the text of its file, which must end with a zero byte.
    init(text: [UInt8], name: String) throws(InputError) {
        try self.init(SavedModel(parsing: text, path: name), name: name)
    }

    /// Reads the text of a model file. `name` is for errors.
    init(parsing text: String, name: String) throws(InputError) {
        try self.init(text: Array(text.utf8) + [0], name: name)
    }
}

extension SoftmaxModel {
    /// Returns the text of the file, in which each line after `w` has the K weights of a feature. For K = 2, these
    /// are (w_0 - w_1) / 2 and its negative.
    ///
    /// Throws if a label is not a whole number, as LIBLINEAR requires. LIBLINEAR's own programs read only labels that
    /// fit into 32 bits.
    func libLinearText() throws(InputError) -> String {
        try ModelFile(self).text.string()
    }
}

extension SafeTensors {
    /// Returns the bytes of the file. The same content gives the same bytes.
    func bytes() throws -> [UInt8] {
        let scratch = try Scratch()
        try write(to: scratch["tensors"], option: nil)
        return Array(try scratch.bytes("tensors"))
    }
}

/// Returns the area under the ROC curve: the probability that a positive row has a higher score than a negative one,
/// where ties count half.
///
/// `scores` and `labels` (+1 or -1) must have the same length. nil if a class is missing.
func areaUnderROC(scores: some Sequence<Float>, labels: some Sequence<Float>) -> Double? {
    let scores = Array(scores)
    let labels = Array(labels)
    return areaUnderROC(rows: min(scores.count, labels.count)) { RankKey(score: scores[$0], label: labels[$0]) }
}

extension LabelledRows {
    /// Makes a view of floats, which is valid while their memory is. Default stride: `width`.
    init(
        values: UnsafePointer<Float>, rowCount: Int, width: Int, stride: Int? = nil, labels: UnsafePointer<Float>?,
        labelsPerRow: Int = 1
    ) {
        self.init(
            values: .floats(values), rowCount: rowCount, width: width, stride: stride, labels: labels,
            labelsPerRow: labelsPerRow)
    }
}
