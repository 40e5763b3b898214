// Reads dense models that lack the key `joins-labels`.

internal import Objectives

extension DenseModel {
    /// Whether the model merged several labels into one class. Old files lack the key for this, so it is inferred from
    /// the positive labels and from a first class named "not X".
    func formerlyJoined(_ positive: [String]?) -> Bool {
        guard let positive, classNames.count == 2 else { return false }
        return positive.count > 1 || classNames[0] == "not \(classNames[1])"
    }
}
