"""What the lab's resources and checks mean: for `faultlab explain`, for editors and for the manual."""
