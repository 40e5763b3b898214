// Keeps the former name of a study's repeats.

extension StalenessRequest {
    @available(*, deprecated, renamed: "repeats")
    public var pairs: Int? {
        get { repeats }
        set { repeats = newValue }
    }
}
